//! Notices when the machine itself stands still, without asking either system.
//!
//! A stall makes scrapes time out in one system and not in the other, which changes the
//! course of alerts for good. Only the time before it can be compared.
use std::{
    fs::File,
    io::{self, Write as _},
    path::Path,
    thread,
    time::Duration,
};

use super::{INTERVAL, observe::Start};

/// The time between two probes.
const PERIOD: Duration = Duration::from_millis(100);
/// The seconds that a pause and a synced write may take together. Rules wait as long for a scrape.
const MAX_PROBE: f64 = INTERVAL / 2.0;

/// Probes the scheduler and the disk of `dir` until the second `end`. Returns the second at which the first stall began.
pub(super) async fn first(dir: &Path, start: Start, end: f64) -> io::Result<Option<f64>> {
    let mut file = File::create(dir.join("probe"))?;
    let watch = move || {
        let mut began = start.now();
        while began < end {
            thread::sleep(PERIOD);
            file.write_all(b".")?;
            file.sync_data()?;
            let ended = start.now();
            if ended - began > MAX_PROBE {
                return Ok(Some(began));
            }
            began = ended;
        }
        Ok(None)
    };
    tokio::task::spawn_blocking(watch).await?
}
