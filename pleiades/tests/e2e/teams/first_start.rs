//! Teams are switched on for a server that has data.
use std::{fs, time::Duration};

use harness::{ServerCommand, Wait, command, equal};
use http::Method;

use super::push;
use crate::support::{binary, start_all};

#[tokio::test(flavor = "multi_thread")]
async fn nobody_reads_before_the_first_teams_file_is_in_force() {
    let dir = tempfile::tempdir().unwrap();
    let [config, teams, data] =
        ["prometheus.yml", "teams.yml", "data"].map(|name| dir.path().join(name));
    fs::write(&config, "").unwrap();
    fs::write(&teams, "admins: [cert:ops.corp.test]").unwrap();
    let (server, api) = start_all(&config, &data, &["--web.enable-remote-write-receiver"]).await;
    assert_eq!(push(&api, &["m{namespace='bank'}"]).await.0, 204);
    server.stop().await.unwrap();

    let server = ServerCommand::pleiades(command(binary()), &config, &data);
    let flag = format!("--teams.file={}", teams.display());
    let (_server, api) = server.flags([flag]).spawn().unwrap();
    let query = "/api/v1/query?query=m";
    let is_ready = async || {
        let (status, body) = api.send(Method::GET, query).await?;
        assert!([401, 503].contains(&status), "{status}: {body}");
        equal(api.send(Method::GET, "/-/ready").await?.0, 200)
    };
    let wait = Wait::default().every(Duration::from_millis(5));
    wait.until("the server is ready", is_ready).await.unwrap();
    assert_eq!(api.send(Method::GET, query).await.unwrap().0, 401);
}
