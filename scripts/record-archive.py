#!/usr/bin/env python3
"""Writes the fixture of an archive with the binary of a release.

Usage: record-archive.py BINARY testdata/release/VERSION/archive.tar.xz

testdata/release/README.md describes the contents.
"""

import contextlib
import json
import os
import random
import subprocess
import sys
import tarfile
import tempfile
import time
import urllib.parse
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any

# Nothing else listens on this part of loopback.
ADDRESS = "127.31.0.1:19003"
DAY = 86_400
END = (int(time.time()) // DAY - 3) * DAY
START = END - 20 * DAY
METRICS = ["brief", "level", "requests_total"]
QUERIES = [
    "sum(rate(requests_total[1h]))",
    "max by (instance) (max_over_time(level[6h]))",
    "sum(count_over_time(level[3d]))",
    'increase(requests_total{instance="b"}[2d])',
    "quantile_over_time(0.5, level[1d])",
    "level - level offset 5d",
    "max_over_time(rate(requests_total[30m])[1d:1h])",
    "count(brief)",
]


def api_path(route: str, form: dict[str, object]) -> str:
    return f"/api/v1/{route}?{urllib.parse.urlencode(form)}"


def call(path: str, body: bytes | None = None) -> bytes:
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{ADDRESS}{path}", body, timeout=30) as response:
        return bytes(response.read())


def data(path: str) -> Any:
    """Returns the `data` of a response, which must have no warnings."""
    answer = json.loads(call(path))
    if "warnings" in answer:
        sys.exit(f"{path} has warnings: {answer['warnings']}")
    return answer["data"]


def wait_until(condition: str, check: Callable[[], object]) -> None:
    deadline = time.monotonic() + 120
    while time.monotonic() < deadline:
        with contextlib.suppress(OSError):
            if check():
                return
        time.sleep(0.2)
    sys.exit(f"timed out waiting until {condition}")


def history() -> str:
    """Returns gauges, counters with resets, and series that last one day, as OpenMetrics."""
    rng = random.Random(1)
    times = range(START, END, 300)
    lines = [f'brief{{job="old",day="{(at - START) // DAY}"}} 1 {at}' for at in times if at // DAY % 4 == 0]
    for instance, offset in [("a", 0), ("b", 7)]:
        labels = f'{{job="old",instance="{instance}"}}'
        lines += [f"level{labels} {rng.randrange(1000)} {at + offset}" for at in times]
        lines += [f"requests_total{labels} {n % 3001 * 75} {at + offset}" for n, at in enumerate(times)]
    return "\n".join([*lines, "# EOF\n"])


def is_archived() -> bool:
    status = data("/api/v1/status/archive")
    blocks = data("/api/v1/status/tsdb/blocks")["blocks"]
    return bool(status["pendingDays"] == 0 and status["contents"]["packs"] and all(block["maxTime"] >= (END - 2 * DAY) * 1000 for block in blocks))


def has_expired() -> bool:
    first_day = data(api_path("query", {"query": "requests_total[1d]", "time": START + DAY - 1}))
    return not first_day["result"] and not data("/api/v1/status/archive")["contents"]["removals"]


def answers() -> dict[str, Any]:
    """Returns the `data` of requests by their paths. They include every sample."""
    paths = [
        *(api_path("query", {"query": f"{metric}[21d]", "time": END}) for metric in METRICS),
        *(api_path("query_range", {"query": query, "start": START, "end": END, "step": DAY // 2}) for query in QUERIES),
        *(api_path(route, {"match[]": '{job="old"}', "start": START, "end": END}) for route in ["series", "labels", "label/day/values"]),
    ]
    return {path: data(path) for path in paths}


def record(binary: str) -> None:
    """Writes `bucket` and `expected.json` into the current directory."""
    Path("bucket").mkdir()
    Path("prometheus.yml").write_text("")
    Path("retention.yml").write_text("rules: [{match: requests_total, keep: 14d}]\n")
    Path("history.om").write_text(history())
    flags = [
        "--config.file=prometheus.yml",
        "--log.level=warn",
        "--storage.tsdb.retention.time=2d",
        f"--web.listen-address={ADDRESS}",
        "--web.enable-admin-api",
        f"--archive.url={Path('bucket').absolute().as_uri()}",
        "--archive.retention-file=retention.yml",
        "--archive.sync-interval=200ms",
    ]
    with subprocess.Popen([binary, "all", *flags]) as server:
        try:
            wait_until("the server is ready", lambda: call("/-/ready"))
            subprocess.run([binary, "import", f"--url=http://{ADDRESS}", "history.om"], check=True)
            wait_until("the archive has all days, and the disk only the last ones", is_archived)
            call(api_path("admin/tsdb/delete_series", {"match[]": "level", "start": END - 6 * DAY, "end": END - 5 * DAY - 3600}), b"")
            wait_until("the bucket has the deletion", lambda: list(Path("bucket/meta").glob("deletion-*.json")))
            # A retention file takes effect three days after it was written to the bucket.
            written = time.time() - 4 * DAY
            for file in Path("bucket/meta").iterdir():
                os.utime(file, (written, written))
            wait_until("retention has removed the oldest counters", has_expired)
            Path("expected.json").write_text(json.dumps(answers()))
        finally:
            server.terminate()


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    binary, fixture = (os.path.abspath(path) for path in sys.argv[1:])
    with tempfile.TemporaryDirectory() as directory, contextlib.chdir(directory):
        record(binary)
        with tarfile.open(fixture, "w:xz") as archive:
            archive.add("bucket")
            archive.add("expected.json")


if __name__ == "__main__":
    main()
