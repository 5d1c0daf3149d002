//! Client certificates as logins.
use std::fs;

use harness::{ServerCommand, command, equal, until};

use crate::support::{assert_prints, binary, printed};

#[tokio::test(flavor = "multi_thread")]
async fn only_a_named_certificate_of_the_authority_reads_its_team() {
    let dir = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| {
        fs::write(dir.path().join(name), text).unwrap();
        dir.path().join(name)
    };
    for authority in ["own", "foreign"] {
        let directory = format!("--directory={}", dir.path().join(authority).display());
        assert_prints(printed(&["certificates", &directory]).await, 0, "written");
    }
    let web = write(
        "web.yml",
        "tls_server_config: {cert_file: own/querier/tls.crt, key_file: own/querier/tls.key, \
         client_ca_file: own/ca/tls.crt, client_auth_type: VerifyClientCertIfGiven}",
    );
    let teams = write(
        "teams.yml",
        "teams: {shop: {labels: {namespace: shop}, read: [cert:ruler.pleiades]}}",
    );
    let (config, data) = (write("prometheus.yml", ""), dir.path().join("data"));
    let server = ServerCommand::pleiades(command(binary()), &config, &data).flags([
        format!("--web.config.file={}", web.display()),
        format!("--teams.file={}", teams.display()),
    ]);
    let (_server, api) = server.spawn().unwrap();
    let url = api.url().replace("http:", "https:");
    let query = async |owner: &str| {
        let mut tls = "ca_file: own/ca/tls.crt, server_name: pleiades".to_owned();
        if !owner.is_empty() {
            tls = format!("{tls}, cert_file: {owner}/tls.crt, key_file: {owner}/tls.key");
        }
        let file = write("client.yml", &format!("tls_config: {{{tls}}}"));
        let file = format!("--http.config.file={}", file.display());
        printed(&["query", "instant", &file, &url, "1"]).await
    };
    until("the named certificate reads", async || {
        equal(query("own/ruler").await.0, 0)
    })
    .await;
    assert_prints(query("own/ingester").await, 1, "may read no team");
    assert_prints(query("").await, 1, "needs a password, a client certificate");
    assert_eq!(query("foreign/ruler").await.0, 1);
}
