//! `pleiades import`: copies history into a running cluster.
//!
//! ```text
//! location -> catalog: which blocks -> days: their series, merged ─┐
//!                                      text: the series of a page ─┴─> selection -> upload, or preview
//! ```
//!
//! It runs on one blocking thread. The querier cuts each series at the cluster's own samples.
mod block;
mod bucket;
mod catalog;
mod days;
mod location;
mod preview;
mod selection;
mod upload;

use std::{
    fs::File,
    io::Read,
    path::{Path, PathBuf},
    sync::Arc,
};

use anyhow::{Context as _, anyhow, ensure};
use merge::gaps::REACH;
use model::{Millis, Series};
use tokio::runtime::Handle;

pub(crate) use self::location::is_of_prometheus;
use self::{
    catalog::Catalog, location::Location, preview::Preview, selection::Selection, upload::Upload,
};
use crate::{api::Api, client::ClientArgs, openmetrics, progress::Progress, time::date};

/// The arguments of `import`.
#[derive(Debug, clap::Args)]
pub(crate) struct Import {
    /// A querier or `pleiades all`, with --web.enable-admin-api.
    #[arg(long)]
    url: String,
    /// A data directory, snapshot or block; a bucket as s3://, gs:// or az://; an OpenMetrics file, also gzipped; or - for standard input.
    source: String,
    #[command(flatten)]
    selection: Selection,
    /// Store nothing. Describe the source, and how its series differ from those of Pleiades.
    #[arg(long)]
    dry_run: bool,
    /// Where the blocks of a bucket are kept while they are read. Defaults to the directory for temporary files.
    #[arg(long)]
    scratch_dir: Option<PathBuf>,
    #[command(flatten)]
    client: ClientArgs,
}

pub(crate) async fn run(args: Import) -> anyhow::Result<()> {
    let progress = Arc::new(Progress::default());
    let (shared, stop) = (
        Arc::clone(&progress),
        tokio_util::sync::CancellationToken::new(),
    );
    tokio::spawn(crate::run::shutdown::on_signal(stop.clone()));
    let work = tokio::task::spawn_blocking(move || args.run(&shared));
    let Some(outcome) = stop.run_until_cancelled(work).await else {
        crate::print_error(&format!("pleiades: interrupted; {}", progress.abandon()));
        // The blocking thread would keep the runtime from ending.
        std::process::exit(130);
    };
    outcome?.map_err(|error| anyhow!("{error:#}; {}", progress.abandon()))?;
    ensure!(
        progress.n_damaged() == 0,
        "the source was not read completely: see the errors above"
    );
    Ok(())
}

impl Import {
    fn run(&self, progress: &Progress) -> anyhow::Result<()> {
        let (api, range) = (
            Arc::new(Api::new(&self.client, &self.url)?),
            self.selection.range()?,
        );
        let location = if self.source.contains("://") {
            Some(Location::Bucket(bucket::Bucket::open(
                &self.source,
                self.scratch_dir.clone().unwrap_or_else(std::env::temp_dir),
            )?))
        } else {
            Path::new(&self.source)
                .is_dir()
                .then(|| Location::Folder(self.source.clone().into()))
        };
        let catalog = location
            .map(|location| Catalog::read(location, range, progress))
            .transpose()
            .with_context(|| format!("cannot read {}", fetch::without_password(&self.source)))?;
        let report = if self.dry_run {
            let mut preview = Preview::new(&api)?;
            match &catalog {
                Some(catalog) => preview.add_blocks(catalog, &self.selection, progress)?,
                None => self.read_text(progress, |page, _| {
                    page.iter().for_each(|series| preview.add_series(series));
                    Ok(())
                })?,
            }
            preview.report(&api)?
        } else {
            let mut upload = Upload::open(Arc::clone(&api), progress)?;
            match &catalog {
                Some(catalog) => {
                    // Where nothing follows the source, its series fade out as they did there.
                    let is_followed = range.contains(catalog.end) && !wait(api.label_sets("count(last_over_time(up[5m]))", catalog.end + REACH))?.is_empty();
                    days::send(catalog, &self.selection, is_followed, &mut upload, progress)?;
                }
                None => self.read_text(progress, |page, line| {
                    page.iter().try_for_each(|series| upload.add(series))?;
                    upload.flush()?;
                    progress.set_stored(format!("the samples up to line {line} are stored, and importing them again changes nothing"));
                    Ok(())
                })?,
            }
            upload.report()
        };
        progress.finish();
        crate::print(&report);
        Ok(())
    }

    fn read_text(
        &self,
        progress: &Progress,
        mut each: impl FnMut(&[Series], usize) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let (name, range) = (&self.source, self.selection.range()?);
        let input: Box<dyn Read> = if name == "-" {
            Box::new(std::io::stdin())
        } else {
            let file = File::open(name).with_context(|| format!("cannot open {name}"))?;
            progress.begin(file.metadata()?.len());
            Box::new(progress.counting(file))
        };
        let select = |mut series: Series| {
            series.labels = self.selection.labels(&series.labels)?;
            series.crop(range);
            series.sort();
            Some(series)
        };
        openmetrics::read(input, |page, line| {
            progress.advance(0);
            each(&Vec::from_iter(page.into_iter().filter_map(select)), line)
        })
        .with_context(|| format!("import {name}"))
    }
}

/// Waits for `work` on the blocking thread of the import.
fn wait<T>(work: impl Future<Output = T>) -> T {
    Handle::current().block_on(work)
}

/// Returns the shortest retention of the ingesters.
fn retention(cluster: &querier::answers::Cluster) -> Option<Millis> {
    cluster
        .members
        .iter()
        .filter_map(|member| member.usage.as_ref()?.retention_seconds)
        .min()
        .map(Millis::from_seconds)
}
