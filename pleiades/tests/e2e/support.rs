//! What the tests share beyond `harness`: the binary under test, targets to scrape, and checks of data directories.
mod kubernetes;
mod native;
mod pages;
mod programs;
mod releases;
mod stored;

use std::time::{SystemTime, UNIX_EPOCH};

pub(crate) use self::{
    kubernetes::{ApiServer, RSA_KEY},
    pages::{Pages, known_value},
    programs::{
        assert_prints, binary, output, pleiades, printed, prometheus, prometheus_on, start_all,
        start_cluster, without_privileges,
    },
    releases::test_each_release,
    stored::{assert_same_samples, assert_samples, pleiades_at, problems, stored_samples, unpack},
};

/// Returns the seconds since the Unix epoch.
pub(crate) fn now() -> f64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.expect("the clock is past the epoch").as_millis() as f64 / 1000.0
}
