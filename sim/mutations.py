#!/usr/bin/env python3
"""Applies the mutations of docs/internals/replication/model.py and some of the ruler, the archive, the network and sending to the real code. The simulation must notice each.

    mutations.py [NAME ...]    runs all mutations, or some
    mutations.py --check       only checks that they still fit the code and the model

A copy of the sources is compiled once with all mutations, of which an environment variable selects one. A mutation counts as found
if a run fails with it and passes without it.
"""
import concurrent.futures
import functools
import json
import os
import pathlib
import re
import runpy
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent
N_SEEDS = 20
# Cargo names its artifacts after the version, so those of the mutated crates never stand in for the real ones.
VERSION = "0.0.0-mutated"


def instead(file, expression, mutant, context="{}"):
    """Replaces `expression`, which stands at `{}` in `context`."""
    either = f"(if MUTATED {{ {mutant} }} else {{ {expression} }})"
    return file, context.replace("{}", expression), context.replace("{}", either)


def skip(file, call):
    return instead(file, call, "")


def never(file, condition):
    return instead(file, condition, "false", "if {}")


TRACKER = "crates/coverage/src/tracker.rs"
HANDOVERS = "crates/coverage/src/handover.rs"
WRITE = "ingester/src/serve/write.rs"
MEMBERSHIP = "discoverer/src/state/membership.rs"
INBOX = "ingester/src/replication/ship/inbox.rs"
LEASE_ASIDE = "discoverer/src/lease/aside.rs"
NOTES = "ingester/src/replication/notes.rs"
SCRAPE_LOOP = "ingester/src/scrape/target.rs"

# For each mutation, the scenario that finds it and the changes to the code.
OF_PROTOCOL = {
    "ignore-pauses": (
        "short-pause",
        never(TRACKER, "now - self.last_tick > MAX_SILENCE"),
        never(TRACKER, "now - self.last_tick > MAX_STALL"),
        skip(SCRAPE_LOOP, "scraping.storage.coverage().miss(key, skipped)"),
    ),
    "ignore-away": ("lost-lease", never(TRACKER, "expired != self.known.expired")),
    "away-exact": (
        "unnoticed-return",
        instead(TRACKER, "self.handovers.begin(&assigned, now)", "self.own.rows.insert(&assigned, now..Timestamp::MAX)"),
    ),
    "gain-at-once": (
        "unnoticed-join",
        instead(TRACKER, "self.handovers.begin(&added, now)", "self.own.rows.insert(&added, now..Timestamp::MAX)"),
    ),
    "timed-handover": ("stale-replicas", instead(HANDOVERS, "confirmed.fold(asked_at, Timestamp::min)", "asked_at - Millis::new(6000)")),
    "handover-after-scrapes": ("hanging-targets", instead(TRACKER, "self.last_tick", "self.own.watermark", "self.known.confirmed.min({})")),
    "forget-version": ("stale-restart", instead(WRITE, "serving.storage.coverage().known().cluster_version", "0")),
    "end-late": ("unnoticed-move", instead(TRACKER, "self.known.confirmed.min(now)", "now")),
    "skip-maps": ("move-and-return", never(TRACKER, "epoch > self.known.epoch + 1")),
    "any-version": ("stale-writer", never(WRITE, "request.version < serving.node.cluster.borrow().version.max(saved_version)")),
    # Arrivals are recorded by the quarter hour, which is longer than a run. Here, a push counts as arrived at its timestamp.
    "first-arrival": ("late-pushes", instead("crates/tsdb/src/db/state/arrivals.rs", "now", "sampled.start()", "Arrival::of_push({}")),
    "exact-arrival": (
        "lost-lease",
        instead("crates/tsdb/src/db/transfer/scope.rs", "sampled_ranges(with_spread(range), arrivals)", "vec![range]"),
    ),
    "range-only": ("unreachable-late-pushes", instead("querier/src/read/completeness.rs", "end.max(self.now)", "end")),
    "trust-the-lonely": (
        "stale-writer",
        instead(TRACKER, "now > self.known.confirmed + CERTAIN_LEASE", "false"),
        instead(TRACKER, "report.watermark.min(self.known.confirmed)", "report.watermark"),
    ),
    "late-targets": ("unnoticed-targets", skip("ingester/src/scrape/assignment/follower.rs", "coverage.miss_first_slots(shards.into_iter().collect(), first, now)")),
    "brief-targets": ("brief-targets", instead("discoverer/src/assignment.rs", "self.resumed_at.take()", "None")),
    "new-leader": ("inherited-targets", never("discoverer/src/targets/update.rs", "self.inherited_jobs.contains(&target.job)")),
    "full-heartbeat": ("full-disk", never("crates/cluster/src/membership/lease.rs", "load.is_disk_failing")),
    "skip-unrecorded": (
        "full-disk",
        skip(WRITE, "serving.storage.coverage().lose_push(serving.node.now())"),
        # Scrapes fail at the same time, and their hole would hide the missing one.
        instead("ingester/src/storage.rs", "self.coverage().lose_rows()", "self.coverage().miss(group, Timestamp::MIN..self.components.clock.now())"),
    ),
    "transfer-undeletes": (
        "unnoticed-deletion",
        skip("crates/tsdb/src/db/transfer/receive.rs", "tombstones.delete_received(group, &rows, &mut columns, deletion)"),
    ),
    "stale-querier": ("stale-querier", instead("querier/src/read/fanout.rs", "newest <= asked.version", "true")),
    "delete-late": ("unnoticed-deletion", instead("ingester/src/replication/deletions.rs", "storage.db.last_deletion() >= last", "true")),
    "past-watermark": (
        "transfer-during-scrapes",
        instead("crates/coverage/src/repair.rs", "peer.coverage.watermark + Millis::new(1)", "Timestamp::MAX"),
        instead("crates/coverage/src/held.rs", "theirs.watermark + Millis::new(1)", "Timestamp::MAX"),
    ),
    "same-number": ("two-lost-disks", instead(MEMBERSHIP, "known == disk", "return self.join_again(known, member)")),
    "release-at-once": ("scale-out-while-down", instead("discoverer/src/state.rs", "self.maps.front().is_some_and(is_formed)", "false")),
    "forget-the-lost": ("two-lost-disks", instead(MEMBERSHIP, "member.role == Role::Ingester", "!is_lost")),
    "leave-unchecked": ("unnoticed-stay", instead(MEMBERSHIP, "self.has_left(node)", "return self.end(node, at, false)")),
    "leave-early": ("partition-during-leave", instead("crates/coverage/src/leave.rs", "self.n_copies", "1")),
    "keep-successes": ("one-sided-successes", never(NOTES, "*self.n_acknowledged.get_mut() < self.n_creditors")),
    "forget-unacknowledged": ("restart-with-successes", instead(NOTES, "db.slots_after(saved.complete_until)", "Vec::new()")),
    "leave-with-successes": ("leave-with-successes", instead("ingester/src/replication/leave.rs", "self.replica.notes.are_settled()", "true")),
    "leave-with-history": (
        "leave-after-import",
        (
            "ingester/src/replication/leave.rs",
            "copied.then(|_| leaver.run())",
            "async { if MUTATED { tokio::join!(copied, leaver.run()).1 } else { copied.then(|_| leaver.run()).await } }",
        ),
    ),
    "history-stays": (
        "leave-after-import",
        instead("crates/tsdb/src/db/transfer/history.rs", "self.store.get(META, COPIED)?.is_some()", "true"),
    ),
    "ready-at-once": ("rolling-restart", instead("ingester/src/replication/repair.rs", "self.started.elapsed() > MAX_UNREADY", "true")),
    "no-margin": ("slow-targets", instead("ingester/src/scrape/slot.rs", "CLOCK_MARGIN", "Millis::ZERO", "interval - {}")),
    "never-wait": ("late-crash", instead("ingester/src/scrape/turn.rs", "ahead.is_empty()", "true")),
    "no-takeover": (
        "late-crash",
        instead(INBOX, "Instant::now() + SILENCE", "Instant::now() + 3600 * SILENCE"),
    ),
    "no-watermark": ("full-disk", instead(INBOX, "progress.watermark_millis < slot.as_millis()", "true")),
    "second-request": ("slow-targets", instead("ingester/src/scrape/turn.rs", "ahead.iter().any(awaits_target)", "false")),
    "always-wait": ("unreachable-targets", instead("ingester/src/targets/slots.rs", "now > *began + TIME_TO_CONNECT", "false")),
    "remove-at-once": (
        "removal-during-crash",
        instead("ingester/src/scrape/pool.rs", "scrape_loop.plan.send_modify(end)", "self.scraping.storage.coverage().miss(key, now - model::Millis::new(1)..now)"),
    ),
    "owe-first-slots": ("discovery-during-crash", never(TRACKER, "now - first <= MAX_DISCOVERY_DELAY")),
    "stop-covered": ("stop-and-crash", skip("ingester/src/ending.rs", "storage.coverage().end(node.now())")),
    "anyone-decides": ("rival-pushes", never("ingester/src/serve/write/turn.rs", "lacking.contains(group.shard())")),
    "decline-unchecked": (
        "rivals-without-coverage",
        instead("ingester/src/serve/write/turn.rs", "serving.storage.db.find_conflicts(&series)?", "Vec::new()"),
    ),
    "no-witnesses": ("rivals-after-two-joins", instead("crates/cluster/src/write/routes.rs", "part.list != List::Metadata", "false")),
    "forget-moved": ("removal-during-move", instead("discoverer/src/assignment.rs", "self.moved.contains(key)", "false")),
    "keep-ends": ("removal-before-leave", skip("ingester/src/scrape/ends.rs", "scraping.replica.notes.add(key, TimeRange::at(slot))"),
                  skip("ingester/src/scrape/pool.rs", "self.ends.adopt(offered)")),
    "forget-the-past": ("lost-discoverers", instead("discoverer/src/state/restore.rs", "!self.is_behind(seen)", "true")),
    "removal-is-move": ("removal-during-restart", never("discoverer/src/assignment.rs", "targets.get(key).is_none()")),
    "drop-silently": ("size-limit", never("querier/src/read/completeness.rs", "!dropped.is_empty()")),
    "forget-dropped": (
        "transfer-after-size-limit",
        instead("crates/coverage/src/held.rs", "theirs.beginning.dropped_until.max(*dropped)", "*dropped"),
    ),
    "keep-zones": ("zone-change", skip("crates/hashring/src/place.rs", "placement.vacate_crowded_zones()")),
    "never-reopen": ("failing-disk", instead("ingester/src/ending.rs", "storage.disk.keeps_failing()", "false")),
    "claim-unwanted": (
        "retention-typo",
        instead(
            "ingester/src/replication/repair.rs",
            "own.close(me, &cluster.lifetimes, known.confirmed)",
            "if let Some(time) = self.replica.storage.db.retention().time { own.rows.insert(&ShardSet::ALL, Timestamp::MIN..known.confirmed - time) }"
            "own.close(me, &cluster.lifetimes, known.confirmed)",
        ),
    ),
    "keep-the-future": ("clock-catches-up", never(TRACKER, "now + MAX_STALL < self.last_tick.max(self.own.watermark)")),
    "keep-outliers": ("very-slow-syncs", instead(LEASE_ASIDE, "self.choose_withheld(state, now)", "Vec::new()")),
    "no-cap": ("two-slow-disks", skip(LEASE_ASIDE, "blamed.truncate(room)")),
    "deaf-leader": (
        "closed-firewall",
        instead("discoverer/src/lease/table.rs", "self.silence().min(MAX_SILENCE)", "self.silence()"),
        instead("discoverer/src/leader.rs", "self.leases.is_unreachable()", "false"),
    ),
    "wait-covers": ("unnoticed-pause", skip(SCRAPE_LOOP, "scraping.storage.coverage().miss(state.key, hole)")),
}

# The model has no rules. These must be found with the seed 0, which CI runs.
OF_RULER = {
    "stop-recording": (
        "graceful-stop",
        # A run starts at a full hour.
        instead("ruler/src/outbox.rs", "!samples.is_empty()", "samples.iter().any(|(_, at, _)| at.as_millis() % 3_600_000 < 30_000)"),
    ),
    "drop-notifications": (
        "graceful-stop",
        instead(
            "ruler/src/notify.rs",
            "alerts.into_iter().map(Arc::new).collect()",
            "static N: Mutex<u64> = Mutex::new(0); let mut n = N.lock();"
            "alerts.into_iter().filter(|_| { *n += 1; *n % 10 != 0 }).map(Arc::new).collect()",
        ),
    ),
}
OF_ARCHIVE = {
    "unchecked-pack": ("archive", instead("ingester/src/archive/inputs.rs", "self.packs.is_empty()", "true", "if {}")),
}
OF_DISK = {
    "unsynced-number": (
        "power-failure-after-join",
        instead("ingester/src/storage/state.rs", "batch.put(FAMILY, NODE, number)", "return self.put(NODE, number.to_vec())"),
    ),
}
OF_NETWORK = {
    "only-names": ("late-names", skip("crates/cluster/src/watch.rs", "channels.set_ips(reported.ips())")),
    "any-callee": ("discoverer-swaps-ip", instead("crates/runtime/src/callee.rs", "self == member", "true")),
    "keep-connection": ("discoverer-swaps-ip", never("crates/runtime/src/channel/route.rs", "is_misdirected")),
}
# Each name begins with the point of the promise that it breaks. The fifth allows leaving out a removed target's last rows, but not its end.
DECIDE = "ingester/src/forward/decide"
DELIVER = "ingester/src/forward/deliver"
OF_SENDING = {
    "1-no-notes": ("sending", instead(f"{DECIDE}/state.rs", "is_late", "false", "{} &&")),
    "1-no-marks": ("sending", skip("ingester/src/forward/queue/pages.rs", "state.marks.add_messages(page.marks, self.host.node.now())")),
    "1-no-types": ("sending", never("ingester/src/forward/queue/origins.rs", "request.wants_metadata")),
    "1-no-pushed-types": ("edit-in-partition", instead("crates/cluster/src/write/messages.rs", "!series.is_empty()", "false")),
    "1-no-exemplars": ("sending", instead(f"{DECIDE}/scraped.rs", "one.key.at < progress.next", "false")),
    "1-other-values": ("sending", instead(f"{DECIDE}/pushed.rs", "Sample { at, value }", "Sample { at, value: value + 1.0 }")),
    "1-any-number": ("join-without-state", instead("ingester/src/node.rs", "member.id == self.name", "true")),
    "1-two-values": (
        "calm-sending",
        instead(
            f"{DECIDE}/scraped.rs",
            "points.push(Point::new(number, row, index, sample))",
            "points.extend([sample, Sample { value: 7.0, ..sample }].map(|one| Point::new(number, row, index, one)))",
        ),
    ),
    "2-all-wait": ("sending", instead(f"{DECIDE}/plan.rs", "end.unwrap_or(now - NOTICE)", "end.unwrap_or(watermark)")),
    "3-no-bundles": ("sending", instead(f"{DECIDE}/cursor.rs", "plan.bundles.pop()", "None")),
    "3-no-wait": ("sending", instead(f"{DECIDE}/cursor.rs", "self.until.min(window.complete)", "self.until", "{};")),
    "4-no-journal": ("sending", instead(f"{DECIDE}/pushed.rs", "!own.is_empty()", "false", "|| {}")),
    "4-no-split": ("sending", instead(f"{DELIVER}/endpoint.rs", "batch.is_divisible()", "false")),
    "4-no-count": ("sending", skip(f"{DELIVER}/endpoint.rs", "count(&self.metrics.failed, failed)")),
    "5-no-ends": ("sending", instead(f"{DECIDE}/scraped.rs", "next.at <= header.at", "true")),
}
OF_MACHINES = {
    "serve-stalled": ("blocking-disk", instead("discoverer/src/raft/leadership.rs", "!is_single(&metrics)", "false")),
    "no-pre-vote": ("flapping-link", instead("discoverer/src/raft/election.rs", "self.wins_pre_vote().await", "true")),
    "local-contact": ("closed-firewall", instead("discoverer/src/service.rs", "self.group.is_voter(id)", "true", "n_needed == 0 || {}")),
    "late-contact": ("late-answers", instead("discoverer/src/service.rs", "!request.get_ref().is_retry", "true")),
    "never-aside": ("no-alertmanager", instead("crates/outlier/src/lib.rs", "self.strikes.count_ones() >= MAX_STRIKES", "false")),
    "aside-for-all": ("receiver-down", instead("crates/outlier/src/lib.rs", "Finding::Common", "Finding::Worse(Reason::Error)", "return {};")),
    "no-readmission": (
        "slow-disk-and-crash",
        instead(LEASE_ASIDE, "others.iter().filter(is_down).count()", "0"),
        instead(LEASE_ASIDE, "self.is_heard(*node, now)", "true", "{},"),
    ),
    "aside-in-handover": ("slow-disk-and-crash", instead(LEASE_ASIDE, "*away_at < now", "false")),
    "first-failure": ("no-targets", instead("ingester/src/scrape/doubt.rs", "self.second_opinion(true).await", "Opinion::default()")),
}
OF_EXEMPLARS = {
    "exemplars-stay": ("shrinking", instead("ingester/src/replication/exemplars.rs", "page.last()", "None")),
}
OF_QUERIES = {
    "later-rows-visible": (
        "isolation",
        instead("crates/tsdb/src/db/read/select.rs", "group.rows_at(self.reader.version)", "Cow::Borrowed(&group.rows[..])"),
    ),
    "replace-for-one-selector": ("isolation", never("querier/src/read/distribute.rs", "self.request.selections.len() > 1")),
}
# No scenario provokes the races that these mutations of the model need.
ONLY_IN_MODEL = {
    *("only-scraper-owes", "ack-unknown", "ack-passed", "ack-any-version", "offer-to-replicas", "skip-the-dead", "skip-uncovered"),
    *("answer-unsynced", "answer-any-version", "keep-answers", "forget-unconfirmed", "late-transfer", "leave-with-ends", "leave-with-debts"),
    *("hourly-version", "unsynced-version"),
    # The tests of `crates/tsdb/src/db/tests/copies.rs` have these cases.
    *("leave-to-relays", "leave-to-restarted", "leave-to-trimmed"),
}
MUTATIONS = OF_PROTOCOL | OF_RULER | OF_ARCHIVE | OF_DISK | OF_NETWORK | OF_SENDING | OF_MACHINES | OF_EXEMPLARS | OF_QUERIES


def mutated_sources():
    """Returns the texts of the files that mutations change."""
    if others := (OF_PROTOCOL.keys() | ONLY_IN_MODEL) ^ runpy.run_path(ROOT / "docs/internals/replication/model.py")["MUTATIONS"].keys():
        sys.exit(f"sim/mutations.py and the model must both have the mutations {sorted(others)}")
    texts = {}
    for name, (_, *changes) in MUTATIONS.items():
        for file, old, new in changes:
            text = texts.get(file) or (ROOT / file).read_text()
            if text.count(old) != 1:
                sys.exit(f"{file} has `{old}` {text.count(old)} times: update the mutation {name} in sim/mutations.py")
            is_selected = f'std::env::var("PLEIADES_MUTATION").is_ok_and(|name| name == "{name}")'
            texts[file] = text.replace(old, new.replace("MUTATED", is_selected))
    return texts


def copy_sources(source: pathlib.Path, mutated: dict[str, str]) -> None:
    """Updates the copy of the checkout in `source`. Unchanged files keep their times, so that cargo does not compile them again."""
    files = subprocess.check_output(["git", "ls-files", "--cached", "--others", "--exclude-standard"], cwd=ROOT, text=True)
    copies = {source / file: file for file in [*files.splitlines(), ".cargo/config.toml"] if (ROOT / file).is_file()}
    for removed in {path for path in source.rglob("*") if path.is_file()} - copies.keys():
        removed.unlink()
    for copy, file in copies.items():
        content = mutated[file].encode() if file in mutated else (ROOT / file).read_bytes()
        if file in ("Cargo.toml", "Cargo.lock"):
            # In the lock file, only the crates of the workspace have no source.
            content = re.sub(rb'(?m)^version = ".*"$(?!\nsource)', f'version = "{VERSION}"'.encode(), content)
        if not copy.exists() or copy.read_bytes() != content:
            copy.parent.mkdir(parents=True, exist_ok=True)
            copy.write_bytes(content)


def build(mutated: dict[str, str]) -> pathlib.Path:
    """Compiles a mutated copy of the workspace with the dependencies that `make sim` has compiled, and returns the path of `sim`."""
    metadata = json.loads(subprocess.check_output(["cargo", "metadata", "--no-deps", "--format-version=1"], cwd=ROOT))
    directory = pathlib.Path(metadata["target_directory"]) / "mutations"
    copy_sources(directory / "source", mutated)
    # Intermediate artifacts are shared, and programs are not. `--locked` fails if a crate has not taken the version.
    directories = {"CARGO_BUILD_BUILD_DIR": metadata["build_directory"], "CARGO_TARGET_DIR": str(directory)}
    command = ["cargo", "build", "--locked", "--profile=quick", "-p", "sim"]
    built = subprocess.run(command, cwd=directory / "source", env=os.environ | directories, stderr=subprocess.PIPE, text=True)
    if built.returncode:
        sys.exit(built.stderr)
    return directory / "quick/sim"


@functools.cache
def violation(sim, seed, scenario, mutation=""):
    """Returns the first violation of a run, or None."""
    run = subprocess.run([sim, str(seed), scenario], env={"PLEIADES_MUTATION": mutation}, capture_output=True, text=True)
    if run.returncode not in (0, 1):
        sys.exit(f"sim {seed} {scenario} failed with the mutation {mutation!r}: {run.stderr or run.stdout}")
    return next((line.removeprefix("violation: ") for line in run.stdout.splitlines() if line.startswith("violation: ")), None)


def find(sim, name):
    """Returns whether the simulation finds a mutation, and a line of the report."""
    scenario = MUTATIONS[name][0]
    for seed in range(1 if name in OF_RULER else N_SEEDS):
        if found := violation(sim, seed, scenario, name):
            if bug := violation(sim, seed, scenario):
                return False, f"{name:18} {seed:2} {scenario:23} FAILS WITHOUT THE MUTATION: {bug}"
            return True, f"{name:18} {seed:2} {scenario:23} {found[:120]}"
    return False, f"{name:21} {scenario:23} NOT FOUND"


def main():
    mutated, names = mutated_sources(), sys.argv[1:] or list(MUTATIONS)
    if names == ["--check"]:
        return
    if not MUTATIONS.keys() >= set(names):
        sys.exit(f"{__doc__}\nmutations: {' '.join(MUTATIONS)}")
    print("compiling the mutated code", flush=True)
    sim, n_found = build(mutated), 0
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        for is_found, line in pool.map(lambda name: find(sim, name), names):
            print(line, flush=True)
            n_found += is_found
    print(f"{n_found} of {len(names)} mutations found")
    sys.exit(n_found < len(names))


if __name__ == "__main__":
    main()
