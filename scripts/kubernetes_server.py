"""A Kubernetes control plane on loopback, with RBAC and without nodes. Its pods are created, but never run."""

import contextlib
import json
import os
import secrets
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

ETCD_PORT, ETCD_PEER_PORT, PORT = 23792, 23793, 26443
ETCD = f"http://127.0.0.1:{ETCD_PORT}"
ETCD_PEER = f"http://127.0.0.1:{ETCD_PEER_PORT}"
CONTROLLERS = "garbagecollector,namespace,serviceaccount,statefulset,job,pvc-protection"


def until(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 120
    while not condition():
        if time.monotonic() > deadline:
            sys.exit(f"timed out waiting until {what}")
        time.sleep(0.3)


@contextlib.contextmanager
def running(directory: Path) -> Iterator[None]:
    """Runs the servers with their files and logs in `directory`, and points KUBECONFIG at them."""
    for port in [ETCD_PORT, ETCD_PEER_PORT, PORT]:
        try:
            socket.create_server(("127.0.0.1", port)).close()
        except OSError as error:
            sys.exit(f"cannot listen on port {port}: {error.strerror}")
    token = secrets.token_hex()
    (directory / "tokens.csv").write_text(f"{token},admin,admin,system:masters\n")
    subprocess.run(["openssl", "genrsa", "-out", directory / "accounts.key", "2048"], check=True, capture_output=True)
    cluster = {"server": f"https://127.0.0.1:{PORT}", "certificate-authority": "apiserver.crt"}
    kubeconfig = {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": "local", "cluster": cluster}],
        "users": [{"name": "admin", "user": {"token": token}}],
        "contexts": [{"name": "local", "context": {"cluster": "local", "user": "admin"}}],
        "current-context": "local",
    }
    (directory / "kubeconfig").touch(mode=0o600)
    (directory / "kubeconfig").write_text(json.dumps(kubeconfig))
    os.environ["KUBECONFIG"] = str(directory / "kubeconfig")

    with contextlib.ExitStack() as stack:

        def start(command: str) -> None:
            args = command.split()
            log = stack.enter_context((directory / f"{args[0]}.log").open("w"))
            stack.callback(stack.enter_context(subprocess.Popen(args, cwd=directory, stdout=log, stderr=log)).kill)

        def is_ready() -> bool:
            return subprocess.run(["kubectl", "get", "--raw=/readyz"], capture_output=True).returncode == 0

        start(f"etcd --listen-client-urls={ETCD} --advertise-client-urls={ETCD} --listen-peer-urls={ETCD_PEER}")
        start(f"""kube-apiserver --etcd-servers={ETCD} --bind-address=127.0.0.1 --advertise-address=127.0.0.1 --secure-port={PORT}
            --endpoint-reconciler-type=none --cert-dir=. --token-auth-file=tokens.csv --authorization-mode=RBAC
            --service-cluster-ip-range=10.96.0.0/16 --service-account-issuer=https://127.0.0.1:{PORT}
            --service-account-key-file=accounts.key --service-account-signing-key-file=accounts.key""")
        until(f"the API server is ready: see the logs in {directory}", is_ready)
        start(f"kube-controller-manager --kubeconfig=kubeconfig --secure-port=0 --leader-elect=false --controllers={CONTROLLERS}")
        yield
