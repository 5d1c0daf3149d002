//! Measures packs of one stored day: their size beside the day on disk, the cost of writing them, and the downloads of queries.
use std::{
    fs::{self, File},
    io::{BufWriter, Write as _},
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
    process,
    sync::Arc,
};

use anyhow::{Context as _, anyhow, ensure};
use model::{GroupSlice, METRIC_NAME, Matcher, Millis, Shard, Statistic, TimeRange, Windows};
use tsdb::{
    Tsdb,
    pack::{Directory, PackRead, Scope},
};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::{
    now, print_line,
    table::{Table, format_number},
    usage::{Usage, reset_peak},
};

const HOUR: Millis = Millis::from_seconds(3600);

/// Arguments of `bench packs`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The data directory of a stopped ingester, such as one that `bench kubernetes --age 3d --keep` has left. Its largest day is packed.
    data_dir: PathBuf,
    /// The metrics whose downloads are shown.
    #[arg(
        long,
        value_delimiter = ',',
        default_value = "up,node_load1,kube_pod_info,container_cpu_usage_seconds_total"
    )]
    metrics: Vec<String>,
}

/// A pack in a file.
struct Pack {
    file: File,
    size: u64,
    directory: Directory,
}

/// What a read has cost and found.
#[derive(Default)]
struct Read {
    n_requests: u64,
    n_bytes: u64,
    digest: u64,
}

pub(super) fn run(args: &Args) -> anyhow::Result<()> {
    let work = tempfile::tempdir().context("create the working directory")?;
    ensure!(
        args.data_dir.join("CURRENT").is_file(),
        "{} is no data directory of an ingester",
        args.data_dir.display()
    );
    let store = kv::Db::open(&args.data_dir, kv::Tuning::default())?;
    let db = Tsdb::open(
        Arc::new(store),
        tsdb::Options {
            retention: None,
            ..tsdb::Options::default()
        },
        now(),
    )?;
    let day = db
        .days()?
        .into_iter()
        .max_by_key(|day| day.n_bytes)
        .context("the directory has no stored day")?;
    let noon = day.range.start() + Millis::from_seconds(12 * 3600);
    let hour = TimeRange::between(noon, noon + HOUR - Millis::new(1));
    let mut table = Table::new([
        "span",
        "million samples",
        "bytes / sample",
        "times the day on disk",
        "CPU s / million samples",
        "peak memory, MiB",
    ]);
    let mut measure = |name: &str, slots| {
        reset_peak(process::id())?;
        let before = Usage::of(process::id())?;
        let pack = Pack::write(&db, slots, &work.path().join(name))?;
        let (after, millions) = (
            Usage::of(process::id())?,
            pack.directory.n_samples as f64 / 1e6,
        );
        let share = (slots.end() - slots.start()).as_seconds() / 86_400.0;
        let figures = [
            millions,
            pack.size as f64 / 1e6 / millions,
            pack.size as f64 / (day.n_bytes as f64 * share),
            (after.cpu_seconds - before.cpu_seconds) / millions,
            (after.peak_rss_bytes >> 20) as f64,
        ];
        table.push(
            [name.to_owned()]
                .into_iter()
                .chain(figures.map(format_number)),
        );
        anyhow::Ok(pack)
    };
    measure("hour", hour)?;
    let pack = measure("day", day.range)?;
    print_line(&table.to_string());
    print_line(&downloads(&pack, &args.metrics)?.to_string());
    compare(&db, &pack)
}

/// Returns the downloads for all samples of each metric, and for a graph with steps of an hour.
fn downloads(pack: &Pack, metrics: &[String]) -> anyhow::Result<Table> {
    let first_end = pack.directory.scope.slots.start() + HOUR;
    let graph = Windows {
        first_end,
        step: HOUR,
        n_steps: 24,
        width: HOUR,
        statistic: Statistic::Max,
    };
    let mut table = Table::new(["metric", "requests", "KiB", "graph: requests", "graph: KiB"]);
    for metric in metrics {
        let mut row = vec![metric.clone()];
        for windows in [None, Some(graph)] {
            let read = pack.read(metric, windows)?;
            row.extend([read.n_requests, read.n_bytes >> 10].map(|n| n.to_string()));
        }
        table.push(row);
    }
    Ok(table)
}

/// Fails unless each metric of `pack` has the samples of `db`.
fn compare(db: &Tsdb, pack: &Pack) -> anyhow::Result<()> {
    let slots = pack.directory.scope.slots;
    let mut n_by_requests = std::collections::BTreeMap::<u64, usize>::new();
    for (metric, _) in pack.directory.metrics() {
        let mut expected = 0_u64;
        for slice in db.select(
            &[Matcher::equal(METRIC_NAME, metric)],
            TimeRange::between(slots.start() - HOUR, slots.end() + HOUR),
        )? {
            expected = expected.wrapping_add(digest(&slice?, slots));
        }
        let read = pack.read(metric, None)?;
        ensure!(
            read.digest == expected,
            "the pack has other samples of {metric}"
        );
        *n_by_requests.entry(read.n_requests).or_default() += 1;
    }
    for (n_requests, n_metrics) in n_by_requests {
        print_line(&format!(
            "{n_metrics} metrics have equal samples, and take {n_requests} requests"
        ));
    }
    Ok(())
}

/// Returns the sum of the hashes of the samples in the rows with `slots`.
fn digest(slice: &GroupSlice, slots: TimeRange) -> u64 {
    let mut sum = 0_u64;
    for series in &slice.series {
        let seed = series.labels.fingerprint().0[0];
        for (index, (row, value)) in series
            .rows
            .iter()
            .zip(&*series.values.to_numbers())
            .enumerate()
        {
            let row = &slice.rows[row as usize];
            let at = series.times.get(index).unwrap_or(&row.at).as_millis();
            let hash =
                xxh3_64_with_seed([at.to_le_bytes(), value.to_le_bytes()].as_flattened(), seed);
            sum = sum.wrapping_add(hash * u64::from(slots.contains(row.slot)));
        }
    }
    sum
}

impl Pack {
    /// Writes the pack of all shards into a new `folder`.
    fn write(db: &Tsdb, slots: TimeRange, folder: &Path) -> anyhow::Result<Self> {
        fs::create_dir(folder)?;
        let scratch = kv::Db::open(&folder.join("scratch"), kv::Tuning::default())?;
        let mut sink = BufWriter::new(File::create(folder.join("pack"))?);
        let scope = Scope {
            slots,
            shards: Shard(0)..=Shard(u16::MAX),
        };
        let directory = db.pack(&scope, Vec::new(), &scratch, &mut sink)?;
        sink.flush()?;
        let file = File::open(folder.join("pack"))?;
        Ok(Self {
            size: file.metadata()?.len(),
            file,
            directory,
        })
    }

    fn read(&self, metric: &str, windows: Option<Windows>) -> anyhow::Result<Read> {
        let (mut read, slots) = (Read::default(), self.directory.scope.slots);
        let download = |_, range: std::ops::Range<u64>| {
            let mut bytes = vec![0; (range.end - range.start) as usize];
            (read.n_requests, read.n_bytes) =
                (read.n_requests + 1, read.n_bytes + bytes.len() as u64);
            self.file
                .read_exact_at(&mut bytes, range.start)
                .map(|()| bytes)
                .unwrap_or_default()
        };
        let visit = |slice| read.digest = read.digest.wrapping_add(digest(&slice, slots));
        PackRead::new(
            &[self.size],
            &[Matcher::equal(METRIC_NAME, metric)],
            TimeRange::ALL,
            windows,
        )
        .visit_all(download, visit)
        .map_err(|(_, obstacle)| {
            anyhow!(obstacle).context(format!("read {metric} from the pack"))
        })?;
        Ok(read)
    }
}
