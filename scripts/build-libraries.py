#!/usr/bin/env python3
"""Builds the static library of RocksDB or jemalloc from the source in its crate, unless the cache has it, and prints its path.

Usage: build-libraries.py rocksdb|jemalloc CARGO_LOCK CACHE_DIR

The crates would build them again for each profile. librocksdb-sys also compiles each file on its own, which takes over 30 CPU
minutes, mostly for headers. This script compiles a few large translation units, and only the parts that Pleiades uses.
"""

import concurrent.futures
import fcntl
import hashlib
import os
import platform
import re
import shutil
import subprocess
import sys
from pathlib import Path

# Each unit parses the same headers, and instantiates the same templates. Fewer units would need more memory.
FILES_PER_UNIT = 70
# Only functions of the C API that Pleiades never calls refer to these files, and the linker discards such functions. If it
# reports an undefined symbol of RocksDB, remove the file that defines it from this list.
UNUSED = re.compile(
    r"""test_util/ | tools/ | db/(experimental|repair)\. | table/(adaptive/|sst_file_dumper|sst_file_reader)
    | utilities/(agg_merge|backup|blob_db|cache_dump|debug|env_mirror|fault_injection|leveldb_options|option_change_migration
        |persistent_cache|secondary_index|simulator_cache|sorted_run_builder|transactions/(?!snapshot_checker))""",
    re.VERBOSE,
)
# These files run for each key that Pleiades writes or reads. All others are optimized for size, which compiles faster.
HOT = re.compile(
    r"""( cache/(cache_key|lru_cache|sharded_cache) | memory/(arena|concurrent_arena) | memtable/skiplistrep
    | db/(arena_wrapped_db_iter|db_iter|dbformat|log_reader|log_writer|memtable|table_cache|write_batch|write_thread)
    | db/compaction/compaction_iterator | db/db_impl/db_impl_write | file/(random_access_file_reader|writable_file_writer)
    | table/(block_fetcher|format|get_context|merging_iterator)
    | table/block_based/(block|block_based_table_(iterator|reader)|block_builder|full_filter_block)
    | util/(coding|comparator|crc32c\w*|hash|thread_local|xxhash) )\.""",
    re.VERBOSE,
)
FLAGS = """-std=c++20 -fPIC -ffunction-sections -fdata-sections -w -include cstdint -DLZ4=1 -DZSTD=1 -DNDEBUG=1 -DHAVE_ALIGNED_NEW
-DHAVE_UINT128_EXTENSION -DROCKSDB_PLATFORM_POSIX -DROCKSDB_LIB_IO_POSIX"""
FLAGS_OF_SYSTEM = {
    "Darwin": "-DOS_MACOSX",
    # GCC collects its garbage less often with this parameter.
    "Linux": """--param=ggc-min-heapsize=800000 -DOS_LINUX
    -DROCKSDB_SCHED_GETCPU_PRESENT -DROCKSDB_AUXV_GETAUXVAL_PRESENT -DROCKSDB_FALLOCATE_PRESENT
    -DROCKSDB_RANGESYNC_PRESENT""",
}
# Checksums are computed in hardware.
FLAGS_OF_MACHINE = {"x86_64": "-msse4.2 -mpclmul"}


def crate(lock: str, name: str) -> str:
    """Returns the name of the crate with the version that the lock file has."""
    [version] = re.findall(rf'name = "{name}"\nversion = "([^"]+)"', lock)
    return f"{name}-{version}"


def crate_source(lock: str, name: str) -> Path:
    home = Path(os.environ.get("CARGO_HOME", Path.home() / ".cargo"))
    return next(home.glob(f"registry/src/*/{crate(lock, name)}"))


def units(source: Path) -> list[tuple[str, list[Path]]]:
    """Returns the optimization flag and the files of each translation unit."""
    names = (source / "rocksdb_lib_sources.txt").read_text().split()
    names = [name for name in names if name != "util/build_version.cc" and not UNUSED.match(name)]
    names.sort(key=os.path.split)
    hot = [source / "rocksdb" / name for name in names if HOT.match(name)]
    cold = [source / "rocksdb" / name for name in names if not HOT.match(name)] + [source / "build_version.cc"]
    return [
        (level, files[start : start + FILES_PER_UNIT])
        for level, files in [("-O2", hot), ("-Os", cold)]
        for start in range(0, len(files), FILES_PER_UNIT)
    ]


def build_jemalloc(lock: str, work: Path) -> Path:
    """Builds jemalloc with the options that the build script of its crate has for the features of this workspace."""
    source, tree = crate_source(lock, "tikv-jemalloc-sys"), work / "jemalloc"
    shutil.copytree(source / "jemalloc", tree)
    shutil.copy(source / "configure/configure", tree)
    options = ["--disable-cxx", "--disable-doc", "--disable-shared", "--disable-stats", "--with-private-namespace=_rjem_"]
    options += [f"--with-version={source.name.split('+')[1]}", "EXTRA_CFLAGS=-g0 -O2 -fno-unroll-loops"]
    if platform.system() == "Darwin":
        options += ["--with-jemalloc-prefix=_rjem_"]
    # Without CC_MM, make does not read each file a second time to list its headers.
    for command in [["sh", "./configure", *options], ["make", f"-j{os.cpu_count() or 1}", "CC_MM=", "lib/libjemalloc_pic.a"]]:
        result = subprocess.run(command, cwd=tree, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        if result.returncode:
            sys.exit(f"{result.stdout}setup: cannot build jemalloc in {tree}")
    return tree / "lib/libjemalloc_pic.a"


def build_rocksdb(lock: str, work: Path) -> Path:
    source = crate_source(lock, "librocksdb-sys")
    includes = [source / "rocksdb/include", source / "rocksdb", source]
    includes += [crate_source(lock, "lz4-sys") / "liblz4/lib", crate_source(lock, "zstd-sys") / "zstd/lib"]
    flags = f"{FLAGS} {FLAGS_OF_SYSTEM[platform.system()]} {FLAGS_OF_MACHINE.get(platform.machine(), '')}"
    compiler = ["c++", *flags.split(), *(f"-I{directory}" for directory in includes)]

    def compile_unit(number: int, level: str, files: list[Path]) -> str:
        (work / f"{number}.cc").write_text("".join(f'#include "{file}"\n' for file in files))
        subprocess.run([*compiler, level, "-c", f"{number}.cc"], cwd=work, check=True)
        return f"{number}.o"

    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        jobs = [pool.submit(compile_unit, number, *unit) for number, unit in enumerate(units(source))]
        for n_done, job in enumerate(concurrent.futures.as_completed(jobs), 1):
            job.result()
            print(f"    {n_done} of {len(jobs)} parts", file=sys.stderr)
    subprocess.run(["ar", "crs", "librocksdb.a", *(job.result() for job in jobs)], cwd=work, check=True)
    return work / "librocksdb.a"


# For each library: its crate, its file, its builder, and the time that this takes on two cores.
LIBRARIES = {
    "jemalloc": ("tikv-jemalloc-sys", "libjemalloc_pic.a", build_jemalloc, "a minute"),
    "rocksdb": ("librocksdb-sys", "librocksdb.a", build_rocksdb, "5 minutes"),
}


def main() -> None:
    # Huge pages for their heaps save the compilers CPU time.
    os.environ.setdefault("GLIBC_TUNABLES", "glibc.malloc.hugetlb=1")
    if platform.system() not in FLAGS_OF_SYSTEM:
        sys.exit(f"setup: {platform.system()} is not supported: build with `cargo build --release -p pleiades`")
    name, lock, cache = sys.argv[1], Path(sys.argv[2]).read_text(), Path(sys.argv[3]).absolute()
    crate_name, file, build, duration = LIBRARIES[name]
    recipe = [Path(__file__).read_text(), crate(lock, crate_name), platform.machine()]
    out = cache / f"{name}-{hashlib.sha256(repr(recipe).encode()).hexdigest()[:12]}"
    cache.mkdir(parents=True, exist_ok=True)
    with open(cache / "setup.lock", "w") as mutex:
        # A second call waits, since it would delete the files of the first.
        fcntl.flock(mutex, fcntl.LOCK_EX)
        if not (out / file).exists():
            print(f"==> Compiling {name} (once, about {duration} on two cores)", file=sys.stderr)
            subprocess.run(["cargo", "fetch", "--locked", "--quiet"], check=True)
            work = out / "work"
            shutil.rmtree(out, ignore_errors=True)
            work.mkdir(parents=True)
            build(lock, work).rename(out / file)
            shutil.rmtree(work)
    print(out / file)


if __name__ == "__main__":
    main()
