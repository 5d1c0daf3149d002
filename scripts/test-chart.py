#!/usr/bin/env -S python3 -B
"""Installs, upgrades and rolls back deploy/chart with Helm in a local API server. `make test-chart` provides the programs.

usage: scripts/test-chart.py [TEST...]
"""

import json
import os
import shlex
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from kubernetes_server import running, until

ROOT = Path(__file__).resolve().parent.parent
CHART = ROOT / "deploy/chart"
RELEASED = "9ae6fc0b"
HELM = os.environ.get("HELM") or "helm"
FACTOR = "pleiades.io/replication-factor"


def attempt(command: str, text: str | None = None) -> subprocess.CompletedProcess[str]:
    return subprocess.run(shlex.split(command), input=text, capture_output=True, text=True, timeout=120)


def run(command: str, text: str | None = None) -> str:
    result = attempt(command, text)
    assert result.returncode == 0, f"{command}\n{result.stderr}"
    return result.stdout


def refused(command: str, reason: str) -> bool:
    result = attempt(command)
    return result.returncode != 0 and reason in result.stderr


class Release:
    """A release in a namespace that admits only restricted pods."""

    def __init__(self, namespace: str, flags: str = "", chart: Path = CHART, name: str = "metrics") -> None:
        self.namespace, self.name = namespace, name
        self.kubectl = f"kubectl -n {namespace}"
        self.helm = f"{HELM} -n {namespace}"
        self.upgrading = f"{self.helm} upgrade {name} {CHART} --timeout=2m"
        attempt(f"kubectl create namespace {namespace}")
        run(f"kubectl label namespace {namespace} pod-security.kubernetes.io/enforce=restricted")
        run(f"{self.helm} install {name} {chart} {flags}")

    def get(self, what: str) -> Any:
        return json.loads(run(f"{self.kubectl} get {what} -o json"))

    def scale(self) -> tuple[int, int]:
        """Returns the number of ingesters and the declared replication factor."""
        ingester = self.get("statefulset/ingester")
        return ingester["spec"]["replicas"], int(ingester["metadata"]["annotations"][FACTOR])

    def uids(self, what: str) -> dict[str, str]:
        return {f"{item['kind']}/{item['metadata']['name']}": item["metadata"]["uid"] for item in self.get(what)["items"]}

    def upgrade(self, flags: str = "") -> str:
        output = run(f"{self.upgrading} {flags}")
        assert "STATUS: deployed" in output
        return output

    def upgrade_with_job(self, flags: str) -> subprocess.CompletedProcess[str]:
        """Upgrades, and does for the pods of the hook what a kubelet would: it runs kubectl with their arguments and permissions."""
        args = shlex.split(f"{self.upgrading} {flags} --set upgradeJob.image.tag=own,upgradeJob.image.registry=mirror")
        with subprocess.Popen(args, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as helm:

            def has_ended() -> bool:
                for pod in self.get("pods -l job-name=pleiades-upgrade --field-selector=status.phase=Pending")["items"]:
                    spec = pod["spec"]
                    kubectl = f"{self.kubectl} --as=system:serviceaccount:{self.namespace}:{spec['serviceAccountName']}"
                    containers = spec.get("initContainers", []) + spec["containers"]
                    assert {container["image"] for container in containers} == {"mirror/kubectl:own"}
                    succeeded = all(attempt(f"{kubectl} {shlex.join(c['args'])}").returncode == 0 for c in containers)
                    self.set_phase(f"pod/{pod['metadata']['name']}", "Succeeded" if succeeded else "Failed")
                return helm.poll() is not None

            until("the upgrade has ended", has_ended)
            return subprocess.CompletedProcess(args, helm.returncode, *helm.communicate())

    def set_phase(self, what: str, phase: str) -> None:
        patch = json.dumps({"status": {"phase": phase}})
        run(f"{self.kubectl} patch {what} --subresource=status --type=merge -p '{patch}'")

    def rollback(self, flags: str = "") -> None:
        run(f"{self.helm} rollback {self.name} {flags}")

    def can_discover(self) -> bool:
        return attempt(f"kubectl auth can-i list nodes --as=system:serviceaccount:{self.namespace}:pleiades-discoverer").returncode == 0

    def uninstall(self) -> None:
        run(f"{self.helm} uninstall {self.name}")
        run(f"kubectl delete namespace {self.namespace}")
        until("the namespaces are deleted", lambda: "Terminating" not in run("kubectl get namespaces"))


def exporters() -> dict[str, int]:
    """Returns the port of each node exporter by its namespace."""
    sets = json.loads(run("kubectl get daemonsets -A -o json"))["items"]
    return {s["metadata"]["namespace"]: s["spec"]["template"]["spec"]["containers"][0]["ports"][0]["containerPort"] for s in sets}


def test_replication_factor() -> None:
    release = Release("pleiades")
    until("all members are admitted", lambda: len(release.uids("pods")) == 3 + 3 + 2 + 2)
    discoverers = release.get("statefulset/discoverer")["spec"]
    assert release.scale() == (3, 2)
    release.upgrade("--set replicationFactor=1")
    assert release.scale() == (3, 1)
    release.rollback()
    assert release.scale() == (3, 2)
    until("the policy refuses", lambda: refused(f"{release.kubectl} scale statefulset ingester --replicas=1 --dry-run=server", "at least 2"))
    for scale in [(3, 3), (2, 2), (1, 1), (1, 1), (4, 4)]:
        release.upgrade(f"--set ingesters={scale[0]},replicationFactor={scale[1]}")
        assert release.scale() == scale
    release.rollback()
    assert release.scale() == (1, 1)
    assert release.get("statefulset/discoverer")["spec"] == discoverers
    release.uninstall()
    release = Release("single", "--set ingesters=1,replicationFactor=1")
    release.upgrade("--reuse-values --set retention=30d")
    assert release.scale() == (1, 1)


def test_scaled_by_hand() -> None:
    release = Release("scaled", "--set nodeExporter=false")
    applies_on_server = run(f"{HELM} version --short").startswith("v4")
    run(f"{release.kubectl} scale statefulset ingester --replicas=5")
    assert "keeps the 5 ingesters" in release.upgrade("--reuse-values --set retention=30d")
    release.upgrade("--reuse-values --set retention=40d")
    release.rollback()
    assert release.scale() == (5, 2)
    result = release.upgrade_with_job("--reuse-values --set ingesters=4")
    assert release.scale() == (4, 2), result
    release.rollback()
    assert release.scale() == (5, 2)
    # The revision before has 4 ingesters.
    run(f"{release.kubectl} scale statefulset ingester --replicas=6")
    if applies_on_server:
        assert refused(f"{release.helm} rollback {release.name} 5", ".spec.replicas")
    release.rollback("5 --force-conflicts" if applies_on_server else "5")
    assert release.scale() == (4, 2)
    release.upgrade("--reuse-values --set autoscaling.enabled=true")
    assert release.scale() == (4, 2)
    run(f"{release.kubectl} scale statefulset ingester --replicas=7")
    result = release.upgrade_with_job("--reuse-values --set autoscaling.enabled=false")
    assert release.scale() == (4, 2), result


def test_larger_storage() -> None:
    storage_class = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "fast"}, "provisioner": "none"}
    run("kubectl apply -f -", json.dumps(storage_class))
    release = Release("storage", "--set storageClassName=fast,nodeExporter=false")
    until("all pods exist", lambda: len(release.uids("pods")) == 3 + 3 + 2 + 2)
    for claim in release.uids("pvc"):
        release.set_phase(claim, "Bound")
    pods, sets = release.uids("pods"), release.uids("statefulsets")

    def sizes() -> list[str]:
        return [claim["spec"]["resources"]["requests"]["storage"] for claim in release.get("pvc")["items"]]

    larger = "--reuse-values --set storage=1024Gi,discoverer.persistentVolume.size=2Gi"
    assert release.upgrade_with_job(larger).returncode != 0, "the class does not allow expansion"
    assert release.uids("statefulsets") == sets
    run("kubectl apply -f -", json.dumps(storage_class | {"allowVolumeExpansion": True}))
    result = release.upgrade_with_job(larger)
    assert result.returncode == 0, result
    assert sizes() == ["2Gi"] * 3 + ["1Ti"] * 3
    until("the pods are adopted", lambda: all(pod["metadata"].get("ownerReferences") for pod in release.get("pods")["items"]))
    assert pods.items() <= release.uids("pods").items()
    until("no pod needs a restart", lambda: release.get("statefulset/ingester")["status"].get("updatedReplicas") == 3)
    release.upgrade("--reuse-values --set ingesters=4")
    until("the new ingester has a large volume", lambda: sizes() == ["2Gi"] * 3 + ["1Ti"] * 4)
    assert refused(f"{release.upgrading} --reuse-values --set storage=900Gi", "cannot shrink")
    run(f"{release.kubectl} delete statefulset ingester discoverer --cascade=orphan")
    release.rollback("1")
    assert release.scale() == (3, 2)


def test_upgrade_of_the_released_chart() -> None:
    with tempfile.TemporaryDirectory() as directory:
        archive = subprocess.run(["git", "-C", ROOT, "archive", RELEASED, "deploy/chart"], check=True, capture_output=True)
        subprocess.run(["tar", "-x", "-C", directory], input=archive.stdout, check=True)
        values = "--set ingesters=4,replicationFactor=3,storage=70Gi,grafana=false,image=own:0.1.0"
        for namespace, flags in [("pleiades", ""), ("monitoring", "--reuse-values")]:
            release = Release(namespace, values, Path(directory, "deploy/chart"))
            kept = release.uids("statefulsets,deployments,services")
            run(f"{release.kubectl} scale statefulset ingester --replicas=5")
            assert "0.1.0 does not follow replicationFactor" in release.upgrade(flags)
            assert release.uids("statefulsets,deployments,services") == kept
            assert release.scale() == (5, 3)
            assert release.can_discover()
            assert exporters() == {"node-exporter": 9100}
            release.upgrade("--reuse-values --set ingester.priorityClassName=high,externalLabels.cluster=a,kubeStateMetrics=false")
            pod = release.get("statefulset/ingester")["spec"]["template"]["spec"]
            assert (pod["priorityClassName"], pod["containers"][0]["image"]) == ("high", "own:0.1.0")
            run(f"{release.kubectl} scale statefulset ingester --replicas=4")
            release.rollback("1")
            assert release.uids("statefulsets").items() <= kept.items()
            assert release.can_discover()
            release.upgrade(flags)
            if namespace != "pleiades":
                Release("pleiades")
                assert len(set(exporters().values())) == 2
            else:
                release.uninstall()


def test_releases_side_by_side() -> None:
    first, second = Release("pleiades", "--set operator.enabled=true"), Release("second", "--set operator.enabled=true,replicationFactor=3")
    third = Release("second", "--set fullnameOverride=third", name="third")
    assert len(set(exporters().values())) == 3
    until("the policy refuses", lambda: refused(f"{second.kubectl} scale statefulset ingester --replicas=2 --dry-run=server", "at least 3"))
    run(f"{first.kubectl} scale statefulset ingester --replicas=2")
    run(f"{third.kubectl} scale statefulset third-ingester --replicas=2")
    first.uninstall()
    assert second.can_discover()
    second.upgrade()


def test_teams() -> None:
    release = Release("teams", "--set nodeExporter=false")

    def review(account: str, group: str, kind: str, spec: Any) -> Any:
        """Returns the status of a review that the service account has created, or None if it may not."""
        text = json.dumps({"apiVersion": f"{group}.k8s.io/v1", "kind": kind, "spec": spec})
        result = attempt(f"kubectl create --as=system:serviceaccount:teams:{account} --validate=false -o json -f -", text)
        return json.loads(result.stdout)["status"] if result.returncode == 0 else None

    assert review("pleiades-querier", "authentication", "TokenReview", {"token": "none"}) is None
    assert "create token pleiades-admin" in release.upgrade("--reuse-values --set teams.enabled=true")
    querier = release.get("deployment/querier")["spec"]["template"]["spec"]
    assert querier["automountServiceAccountToken"]
    account, token = querier["serviceAccountName"], run(f"{release.kubectl} create token pleiades-admin").strip()
    until("queriers may review tokens", lambda: review(account, "authentication", "TokenReview", {"token": token}))
    admin = review(account, "authentication", "TokenReview", {"token": token})["user"]["username"]
    assert f'"kubernetes:{admin}"' in release.get("configmap/pleiades-teams")["data"]["teams.yml"]
    for namespace, is_allowed in [("teams", True), ("other", False), ("", False)]:
        attributes = {"namespace": namespace, "verb": "get", "group": "metrics.k8s.io", "resource": "pods"}
        spec = {"user": "system:serviceaccount:teams:pleiades-test", "resourceAttributes": attributes}
        assert review(account, "authorization", "SubjectAccessReview", spec)["allowed"] == is_allowed

    def pods() -> list[Any]:
        return [workload["spec"]["template"] for workload in release.get("statefulsets,deployments")["items"]]

    before = pods()
    release.upgrade("--reuse-values --set teams.config.kubernetes.label=tenant")
    assert "label: tenant" in release.get("configmap/pleiades-teams")["data"]["teams.yml"]
    assert pods() == before
    release.upgrade("--reuse-values --set enableAdminAPI=true,import.enabled=true,import.source=http://prometheus:9090")
    until("the import is admitted", lambda: release.uids("pods -l app.kubernetes.io/name=pleiades-import"))
    release.rollback("1")
    until("queriers may not review tokens", lambda: review(account, "authentication", "TokenReview", {"token": token}) is None)


def test_many_clusters() -> None:
    page = (ROOT / "docs/guides/many-clusters.md").read_text().replace("$…", "$" + "a" * 53)
    for name in ["central", "edge"]:
        with tempfile.NamedTemporaryFile("w") as values:
            print(page.split(f"# {name}.yaml\n")[1].split("```")[0], file=values, flush=True)
            release = Release(name, f"--values {values.name}")
        assert release.scale() == (3, 2)


def test_without_a_release() -> None:
    run(f"{HELM} lint --strict {CHART}")
    run("kubectl create namespace plain")
    with tempfile.TemporaryDirectory() as directory:
        run(f"{ROOT}/scripts/package-chart registry.example.com/team/own:1.2.3 {directory}")
        (package,) = Path(directory).iterdir()
        for count in [3, 1, 2]:
            objects = run(f"{HELM} template metrics {package} -n plain --skip-tests --set ingesters={count},replicationFactor={count}")
            run("kubectl apply -f -", objects)
            ingester = json.loads(run("kubectl -n plain get statefulset/ingester -o json"))
            assert (ingester["spec"]["replicas"], ingester["metadata"]["annotations"][FACTOR]) == (count, str(count))
    assert ingester["spec"]["template"]["spec"]["containers"][0]["image"] == "registry.example.com/team/own:1.2.3"


def test_all_values() -> None:
    schema = json.loads((CHART / "values.schema.json").read_text())

    def example(node: Any) -> Any:
        if "$ref" in node:
            return example(schema["definitions"][node["$ref"].split("/")[-1]])
        if "properties" in node:
            return {key: example(value) for key, value in node["properties"].items()}
        return node.get("examples", [True])[0]

    values = example(schema)
    # The API server lacks the definition of this kind.
    values["httpRoute"]["enabled"] = False
    values["import"]["namespace"] = ""
    # This excludes `adopt` and `retention`.
    values["archive"]["readOnly"] = False
    run("kubectl create namespace all-values")
    run("kubectl create priorityclass monitoring")
    until("the namespace has its service account", lambda: "default" in run("kubectl -n all-values get serviceaccounts"))
    objects = run(f"{HELM} template metrics {CHART} -n all-values -f -", json.dumps(values))
    result = attempt("kubectl apply --server-side --dry-run=server --validate=strict -f -", objects)
    assert (result.returncode, result.stderr) == (0, ""), result.stderr


def main() -> None:
    for name in sys.argv[1:] or [name for name in globals() if name.startswith("test_")]:
        print(name, flush=True)
        # The logs of a failed test stay.
        directory = Path(tempfile.mkdtemp(prefix="pleiades-chart-"))
        with running(directory):
            globals()[name]()
        shutil.rmtree(directory)
    print("all tests passed")


if __name__ == "__main__":
    main()
