//! A real API server of Kubernetes, without nodes and controllers.
use std::{
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};

use harness::{Process, Wait, command, free_address, run};

/// The key with which the API server signs tokens.
pub(crate) const RSA_KEY: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../crates/fetch/testdata/rsa.pem"
);

/// An API server with its etcd. Its administrator has the token `admin`, and its certificate is in `apiserver.crt`.
pub(crate) struct ApiServer {
    pub(crate) address: SocketAddr,
    dir: PathBuf,
    _processes: [Process; 2],
}

impl ApiServer {
    /// Starts the server in `dir`, and returns when it is ready.
    pub(crate) async fn start(dir: &Path) -> Self {
        let [etcd, peer, address] = [(); 3].map(|()| free_address());
        let tokens = "admin,admin,1,system:masters\nann,ann,2,developers\n";
        fs::write(dir.join("tokens.csv"), tokens).unwrap();
        fs::copy(RSA_KEY, dir.join("accounts.key")).unwrap();
        let (ip, port) = (address.ip(), address.port());
        let commands = [
            format!(
                "etcd --listen-client-urls=http://{etcd} --advertise-client-urls=http://{etcd} --listen-peer-urls=http://{peer} --unsafe-no-fsync"
            ),
            format!(
                "kube-apiserver --etcd-servers=http://{etcd} --bind-address={ip} --advertise-address={ip} --secure-port={port} \
                 --endpoint-reconciler-type=none --cert-dir=. --token-auth-file=tokens.csv --authorization-mode=RBAC \
                 --service-cluster-ip-range=10.96.0.0/16 --service-account-issuer=https://{address} \
                 --service-account-key-file=accounts.key --service-account-signing-key-file=accounts.key"
            ),
        ];
        let start = |line: String| {
            let (name, args) = line.split_once(' ').unwrap();
            let mut command = command(testdata::program(name));
            command.current_dir(dir).args(args.split_whitespace());
            Process::start(&mut command, &dir.join(name).with_extension("log")).unwrap()
        };
        let server = Self {
            address,
            dir: dir.to_owned(),
            _processes: commands.map(start),
        };
        let is_ready = async || server.kubectl("get --raw=/readyz").await;
        let wait = Wait::default().every(Duration::from_secs(1));
        wait.until("the API server is ready", is_ready)
            .await
            .unwrap();
        server
    }

    /// Runs kubectl as the administrator, in the directory of the server. Spaces separate `args`.
    pub(crate) async fn kubectl(&self, args: &str) -> anyhow::Result<String> {
        let mut kubectl = command(testdata::program("kubectl"));
        kubectl.current_dir(&self.dir).args([
            "--token=admin",
            "--cache-dir=cache",
            "--certificate-authority=apiserver.crt",
            "--kubeconfig=/dev/null",
            &format!("--server=https://{}", self.address),
        ]);
        run(kubectl.args(args.split(' '))).await
    }
}
