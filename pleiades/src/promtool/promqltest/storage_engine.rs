//! Runs scripts with the storage engine: series are written to a store on disk and read back for each query.
use std::{cell::RefCell, sync::Arc};

use model::{Matcher, Millis, NodeId, Outcome, Series, Stamp, Steps, TimeRange, Timestamp};
use promql::script::{Answer, BuiltinEngine, Engine, Store, answer};
use tempfile::TempDir;
use tsdb::{Options, PushedSamples, Tsdb};

/// An engine with a store in a temporary directory.
#[derive(Debug, Default)]
pub(super) struct StorageEngine {
    builtin: BuiltinEngine,
    /// `None` until a script loads series.
    database: RefCell<Option<Database>>,
}

/// A database with its directory.
#[derive(Debug)]
struct Database {
    tsdb: Tsdb,
    /// Dropped last, as the database uses it.
    _dir: TempDir,
}

/// Scripts use timestamps shortly after the Unix epoch.
const NOW: Timestamp = Timestamp::from_millis(30 * 86_400_000);

impl Engine for StorageEngine {
    fn loaded(&self, store: &Store) -> Result<(), String> {
        let mut database = self.database.borrow_mut();
        if store.iter().next().is_none() {
            *database = None;
            return Ok(());
        }
        let database = match &mut *database {
            Some(database) => database,
            none => none.insert(Database::open().map_err(message)?),
        };
        database.write(store).map_err(message)
    }

    fn answer(&self, _store: &Store, query: &str, steps: Steps) -> Result<Answer, String> {
        let database = self.database.borrow();
        answer(
            &self.builtin.options,
            query,
            steps,
            &|selection| match &*database {
                Some(database) => database
                    .series(&selection.matchers, selection.range)
                    .map_err(message),
                None => Ok(Vec::new()),
            },
        )
    }
}

/// Formats an error with its causes.
fn message(error: anyhow::Error) -> String {
    format!("{error:#}")
}

impl Database {
    fn open() -> anyhow::Result<Self> {
        let dir = tempfile::tempdir()?;
        let store = kv::Db::open(dir.path(), kv::Tuning::default())?;
        let options = Options {
            retention: None,
            ..Options::default()
        };
        let tsdb = Tsdb::open(Arc::new(store), options, NOW)?;
        Ok(Self { tsdb, _dir: dir })
    }

    /// Writes new samples, and flushes and compacts them.
    fn write(&self, store: &Store) -> anyhow::Result<()> {
        let series: Vec<PushedSamples<'_>> = store
            .iter()
            .map(|(labels, series)| PushedSamples {
                series: labels.into(),
                samples: &series.samples,
                histograms: &series.histograms,
                starts: &series.starts,
            })
            .collect();
        let stamp = Stamp {
            outcome: Outcome::Success,
            epoch: 1,
            rank: 0,
            node: NodeId(1),
            timestamps: model::TimestampRules::NONE,
        };
        let written = self.tsdb.append_unordered(&series, &|_| stamp)?;
        if let Some(rejected) = written.rejected.first() {
            let labels = self
                .tsdb
                .pushed_labels(series[rejected.series].series)
                .unwrap_or_default();
            anyhow::bail!("{labels} at {}: {}", rejected.sample.at, rejected.reason);
        }
        self.tsdb.maintain(NOW + Millis::from_seconds(86_400))?;
        Ok(())
    }

    fn series(&self, matchers: &[Matcher], range: TimeRange) -> anyhow::Result<Vec<Arc<Series>>> {
        let slices = self.tsdb.select(matchers, range)?;
        let slices = slices.collect::<Result<Vec<_>, _>>()?;
        let series = merge::merge(slices, range);
        Ok(series.into_iter().map(Arc::new).collect())
    }
}
