//! The HTTP API as Grafana and other clients call it, with test doubles of the other members.
mod double;
mod endpoints;
mod failures;
mod introspection;
mod panics;
mod queries;
mod rulers;
mod teams;
mod write;

use double::{Behaviour, Cluster, NOW_SECONDS, Setup, group};
use expect_test::{Expect, expect};
use model::GroupSlice;

/// Returns the groups of two targets. The series `gone` of the first one vanishes, and the second one has a metric name that
/// needs quotes.
fn slices(rank: u8) -> Vec<GroupSlice> {
    let all =
        |from: f64| -> Vec<Option<f64>> { (0..5).map(|i| Some(from + f64::from(i))).collect() };
    vec![
        group(
            1,
            rank,
            &[
                (
                    &[("__name__", "up"), ("instance", "a:1"), ("job", "a")],
                    &[Some(1.0); 5],
                ),
                (
                    &[("__name__", "n_total"), ("instance", "a:1"), ("job", "a")],
                    &all(10.0),
                ),
                (
                    &[("__name__", "gone"), ("instance", "a:1"), ("job", "a")],
                    &[Some(7.0), Some(0.25)],
                ),
            ],
        ),
        group(
            0x8000_0000_0000_0000,
            rank,
            &[
                (
                    &[("__name__", "up"), ("instance", "b:1"), ("job", "a")],
                    &[Some(0.0); 5],
                ),
                (
                    &[
                        ("__name__", "http.n"),
                        ("instance", "b:1"),
                        ("job", "a"),
                        ("é", "\"\n"),
                    ],
                    &[Some(f64::NAN); 5],
                ),
            ],
        ),
    ]
}

/// Starts a cluster with two replicas.
async fn pair() -> Cluster {
    let setup = Setup::default().ingester(Behaviour::Healthy, slices(0));
    setup.ingester(Behaviour::Healthy, slices(0)).start().await
}

/// Compares the status and body of a response.
#[track_caller]
fn check((status, body): (u16, String), expect: Expect) {
    expect.assert_eq(&format!("{status} {body}"));
}

/// Replaces `NOW` and `HOUR_AGO` in `path` by these times.
fn at(path: &str) -> String {
    path.replace("NOW", &NOW_SECONDS.to_string())
        .replace("HOUR_AGO", &(NOW_SECONDS - 3600).to_string())
}
