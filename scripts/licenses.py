#!/usr/bin/env python3
"""Prints the licences of everything that is compiled into the binary: crates, their C libraries, and the packages of the web UI.

Run it in the root of the repository, after `make ui`.
"""

import collections
import gzip
import json
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

LICENSE_FILE = re.compile(r"(licen[cs]e|copying|copyright|notice|unlicense)", re.IGNORECASE)
# Crates keep the sources of C libraries up to this many directories deep.
DEPTH = 2


def cargo(*arguments: str) -> str:
    return subprocess.run(["cargo", *arguments, "--locked"], check=True, stdout=subprocess.PIPE, text=True).stdout


def crates() -> Iterator[tuple[str, str]]:
    """Yields each crate with each of its licence texts. A crate without a file has only the name of its licence."""
    tree = cargo("tree", "--package=pleiades", "--edges=normal,no-proc-macro", "--prefix=none")
    linked = {tuple(line.split()[:2]) for line in tree.splitlines()}
    for package in json.loads(cargo("metadata", "--format-version=1"))["packages"]:
        if package["source"] and (package["name"], f"v{package['version']}") in linked:
            root = Path(package["manifest_path"]).parent
            paths = (path for depth in range(DEPTH) for path in sorted(root.glob("*/" * depth + "*")))
            files = [path for path in paths if LICENSE_FILE.match(path.name) and path.is_file()]
            for text in [file.read_text(errors="replace") for file in files] or [f"Licensed under {package['license']}."]:
                yield f"{package['name']} {package['version']} ({package['license']})", text


def web_packages() -> Iterator[tuple[str, str]]:
    [listed] = Path("ui/dist/assets").glob("licenses-*.json.gz")
    for package in json.loads(gzip.decompress(listed.read_bytes())):
        yield f"{package['name']} ({package['license']})", package["text"] or f"Licensed under {package['license']}."


def main() -> None:
    users = collections.defaultdict(set)
    for name, text in [*crates(), *web_packages()]:
        users[text.strip()].add(name)
    print("Pleiades contains the following software. Where a choice is offered, as for RocksDB and zstd, it is not used under the GPL.")
    for text, names in users.items():
        print("", "=" * 80, *sorted(names), "-" * 80, text, sep="\n")


if __name__ == "__main__":
    main()
