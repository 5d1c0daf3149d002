//! The errors for the first mistakes of a newcomer say what to do instead.
use std::fs;

use crate::support::{assert_prints, printed, start_all};

#[tokio::test(flavor = "multi_thread")]
async fn mistakes_with_one_process_get_advice() {
    let dir = tempfile::tempdir().unwrap();
    let (config, data) = (dir.path().join("prometheus.yml"), dir.path().join("data"));
    fs::write(&config, "").unwrap();
    let (process, api) = start_all(&config, &data, &[]).await;
    let (data, page) = (
        format!("--data-dir={}", data.display()),
        format!("{}/graph", api.url()),
    );
    let mistakes: [(&[&str], _, _); 8] = [
        (&["--config.file=a.yml"], 2, "pleiades all --config.file"),
        (
            &["query", "instant", "--url", &page, "up"],
            1,
            "without a page such as /graph",
        ),
        (&["ring", &data], 1, "`pleiades all` has no ring"),
        (&["test-alert", &data], 1, "add a rule that always fires"),
        (&["scale", "--ingesters=2"], 1, "always has one ingester"),
        (&["local", "status", &data], 1, "without members"),
        (
            &["local", "kill", "ingester-0", &data],
            1,
            "without members",
        ),
        (
            &["local", "scale", "--ingesters=2", &data],
            1,
            "without members",
        ),
    ];
    for (args, code, advice) in mistakes {
        assert_prints(printed(args).await, code, advice);
    }
    process.stop().await.unwrap();
}
