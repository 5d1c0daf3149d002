#!/usr/bin/env python3
"""Unpacks the tarball and the Debian package of dist/ into a temporary directory, and checks that each binary scrapes itself and serves its UI."""

import contextlib
import json
import socket
import subprocess
import sys
import tempfile
import time
import urllib.request
from pathlib import Path

DIST = Path(__file__).absolute().parent.parent / "dist"
TIMEOUT_SECONDS = 120


def only(directory: Path, pattern: str) -> Path:
    found = list(directory.glob(pattern))
    if len(found) != 1:
        sys.exit(f"test-package: {directory} has {len(found)} files like {pattern}, not one: run `make package`")
    return found[0]


def free_address() -> str:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return f"127.0.0.1:{listener.getsockname()[1]}"


def get(url: str) -> bytes:
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=30) as response:
        return bytes(response.read())


def is_up(address: str) -> bool:
    with contextlib.suppress(OSError):
        return bool(json.loads(get(f"http://{address}/api/v1/query?query=up==1"))["data"]["result"])
    return False


def check(package: Path, root: Path) -> None:
    """Runs the binary below `root` with the packaged configuration, on another port."""
    address = free_address()
    config = only(root, "**/etc/pleiades/prometheus.yml")
    config.write_text(config.read_text().replace("127.0.0.1:9090", address))
    command = [str(only(root, "*/bin/pleiades")), "all", f"--config.file={config}", f"--web.listen-address={address}", "--log.level=warn"]

    with subprocess.Popen(command, cwd=root, env={}) as server:
        try:
            deadline = time.monotonic() + TIMEOUT_SECONDS
            while not is_up(address):
                if server.poll() is not None or time.monotonic() > deadline:
                    sys.exit(f"test-package: the binary of {package.name} has not scraped itself")
                time.sleep(0.5)
            if b"assets/" not in get(f"http://{address}/"):
                sys.exit(f"test-package: the binary of {package.name} has no web UI")
        finally:
            server.terminate()
    print(f"{package.name}: ok")


def main() -> None:
    tarball, deb = only(DIST, "*.tar.gz"), only(DIST, "*.deb")
    for package, unpack in [(tarball, ["tar", "-xzf", str(tarball)]), (deb, ["dpkg-deb", "--extract", str(deb), "."])]:
        with tempfile.TemporaryDirectory() as root:
            subprocess.run(unpack, cwd=root, check=True)
            check(package, Path(root))


if __name__ == "__main__":
    main()
