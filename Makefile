# setup         Install packages, RocksDB and jemalloc once, and write .cargo/config.toml. ROCKSDB=source takes nothing from conda-forge.
# build         Build bin/pleiades with its web UI. PROFILE=release is for other machines, and PROFILE=profiling keeps line numbers for profilers.
# package       Build a tarball and a Debian package in dist/. PROFILE=release builds them sooner, without profile-guided optimization.
# demo          Run a cluster that monitors a made-up shop during an incident. WEB=host:port
# run           Run a local cluster in the foreground. CONFIG=prometheus.yml, DATA=dir, WEB=host:port
# test          Run the quick tests: those of each crate of the product, and one cluster of real processes.
# test-all      Run test, test-slow, test-scripts and test-package.
# test-slow     Run the other Rust tests: real processes, simulations, manifests and long random tests.
# test-scripts  Run the tests in other languages: the model of replication, and the web UI with a short form of ui-test.
# test-package  Pack bin/pleiades into dist/, and start it from the tarball and from the Debian package.
# long-test     Run simulations, mutations, fuzz targets, the twin and chaos with new seeds. SEED=n, SCALE=n, STEPS="names"
# conformance   Run test data of Prometheus and other projects, which is not part of this repository. CORPUS=dir, SKIP="test names"
# kills         Repeat kill -9 under load and during sealing, and verify the stored data each time. KILLS=n
# soak          Check that memory stays flat during half an hour of series churn.
# chaos         Inject faults into a local cluster under load and check that nothing is lost. CHAOS="flags"
# age           Let a local cluster live through 400 days with accidents, by a stepped clock. AGE="flags"
# twin          Compare scrapes, rules and alerts with those of Prometheus in random operation. PROMETHEUS=binary, TWIN="flags"
# upgrade       Check the upgrade of local clusters of 3 and 10 ingesters under load from an earlier binary to this build. FROM=binary, CHAOS="flags"
# attack        Attack a local cluster under load and check that only the attacker suffers. ATTACK="flags"
# differential  Compare the time series database with a simple model in random test cases. CASES=n
# bench         Compare the costs with Prometheus and VictoriaMetrics. BENCH="kubernetes, pods, requests, upkeep, history, ingest, jitter, push, send, backlog, otlp, disk, restart, teams, logins, wide, growth or query, with flags"
# sim           Simulate clusters with faults: every scenario, random ones, remote write, and accidents with an archive. SEEDS=n, FIRST_SEED=n
# mutations     Break each rule of the replication protocol and each promise of remote write in the code, and check that the simulation notices.
# fuzz          Run each fuzz target. Failing inputs stay in the cache directory. FUZZ_SECONDS=n, FUZZ_SEED=n
# chart         Copy the rules, dashboards and configurations of the kustomize manifests into the Helm chart.
# test-chart    Install, upgrade and roll back the Helm chart in a local Kubernetes API server. HELM=binary
# manifests     Validate the kustomize manifests against the schemas of Kubernetes.
# image         Build the container image. IMAGE=name:tag, and PROFILE=release as for package
# test-image    Start the container image and query it. IMAGE=name:tag
# ui            Install the tools of the web UI, and bundle it into ui/dist for its tests.
# ui-test       Run all tests of the web UI in Chromium against local clusters. CHROMIUM=path
# screenshots   Take screenshots of every page of the web UI into ui/screenshots.
# verify        Check formatting, lints and types, and run cargo-deny if it is installed.
# fix           Format the code and apply clippy's suggestions.
.PHONY: setup build loadtest package demo run test test-all test-slow test-scripts test-package test-tools script-tools test-binaries long-test corpus conformance kills soak chaos age twin upgrade attack differential bench sim mutations fuzz chart test-chart manifests image test-image ui ui-test screenshots verify fix clean
# The tiers of tests would disturb each other.
.NOTPARALLEL:

PROFILE ?= quick
# The binaries of these profiles must run on machines that lack the cache directory.
ifneq ($(filter release dist,$(PROFILE)),)
export ROCKSDB = source
endif
# With --workspace, all binaries have the same features, and share their compiled dependencies. A release has only its own.
BUILD = cargo build --locked --profile $(PROFILE) $(if $(filter quick,$(PROFILE)),--workspace --bin,--package)
BUILD_TIME_quick = the first time, about 8 minutes on two cores of an EPYC, and twice that on slower cores
BUILD_TIME_release = the first time, about 24 CPU minutes of an EPYC, and twice that on slower cores
BUILD_TIME_profiling = $(BUILD_TIME_release)
BUILD_TIME_dist = twice, with benchmarks in between: about two CPU hours of a Xeon. PROFILE=release compiles once
SHIPPED_PROFILE = $(if $(filter quick,$(PROFILE)),dist,$(PROFILE))
BINARIES = $$(scripts/target-dir)/$(PROFILE)
# Only the command line sets it, since many environments have a variable of this name.
CONFIG =
DATA ?= data
WEB ?= 127.0.0.1:9090
SEEDS ?= 2000
FIRST_SEED ?= 0
KILLS ?= 50
CASES ?= 2000
FUZZ_SECONDS ?= 300
BENCH ?= ingest
PROMETHEUS ?= prometheus
VERSION = $(shell sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml)
COMMIT ?= $(shell git --git-dir=.git rev-parse --short=8 HEAD 2>/dev/null)
IMAGE ?= pleiades:$(VERSION)
# Packages that only tests need, to compare with Prometheus.
TEST_PACKAGES = prometheus prometheus-node-exporter prometheus-pushgateway prometheus-blackbox-exporter
# Packages for the tests of the web UI.
BROWSER_PACKAGES = chromium prometheus-alertmanager
LINT_PACKAGES = shellcheck python3-venv

setup:
	@scripts/setup

build: setup
	@echo "==> Compiling Pleiades and its web UI ($(BUILD_TIME_$(PROFILE)))"
	$(if $(filter dist,$(PROFILE)),scripts/build-dist,$(BUILD) pleiades)
	@mkdir -p bin
	@ln -sfn "$(BINARIES)/pleiades" bin/pleiades

loadtest: build
	$(BUILD) loadtest

package:
	@$(MAKE) --no-print-directory build ui PROFILE=$(SHIPPED_PROFILE)
	@scripts/package

demo: build
	@exec bin/pleiades demo --web.listen-address $(WEB)

run: build
	@echo "==> Starting the cluster (about 15 seconds)"
	@exec bin/pleiades local up --data-dir $(DATA) --web.listen-address $(WEB) $(if $(CONFIG),--config.file "$(CONFIG)") \
	    --discoverers 3 --ingesters 3 --queriers 1 --rulers 1 --replication-factor 2

test: setup
	@echo "==> Compiling and running the quick tests (on two cores of an EPYC about 9 minutes the first time, and then 2). make test-all has the rest"
	@scripts/test quick

test-all: test test-slow test-scripts test-package

test-tools:
	@scripts/setup $(TEST_PACKAGES)
	@scripts/kubectl
	@scripts/helm
	@scripts/seaweedfs
	@scripts/kubernetes

script-tools: ui
	@scripts/setup $(BROWSER_PACKAGES) $(LINT_PACKAGES)

test-binaries: build
	$(BUILD) sim

test-slow: test-tools test-binaries
	@TESTED_BINARIES="$(BINARIES)" scripts/test slow

test-scripts: build script-tools
	docs/internals/replication/model.py --seeds 0:100
	npm --prefix ui test --silent
	CHROMIUM=$${CHROMIUM:-$$(command -v chromium || command -v chromium-browser)} npm --prefix ui run --silent test:short

test-package: build ui
	scripts/package --fast
	scripts/test-package.py

long-test: test-tools
	@scripts/long-test $(STEPS)

corpus:
	@if [ ! -d "$(CORPUS)/promqltest/public" ]; then \
	    echo "usage: make conformance CORPUS=dir"; \
	    echo "dir contains test data of other projects, see docs/internals/conformance.md"; \
	    exit 2; \
	fi

# These tests read the corpus, so they are ignored by default.
conformance: corpus test-tools build
	@PLEIADES_CORPUS="$(abspath $(CORPUS))" TESTED_BINARIES="$(BINARIES)" scripts/test conformance $(addprefix --skip ,$(SKIP))

kills: setup
	KILLS=$(KILLS) cargo test -p pleiades --locked --test e2e killed

soak: loadtest
	rm -rf "$${TMPDIR:-/tmp}/pleiades-soak"
	"$(BINARIES)/loadtest" soak --data-dir "$${TMPDIR:-/tmp}/pleiades-soak"

chaos: loadtest
	@scripts/setup prometheus
	"$(BINARIES)/loadtest" chaos $(CHAOS)

age: loadtest
	"$(BINARIES)/loadtest" age $(AGE)

twin: loadtest
	@scripts/setup $(TEST_PACKAGES)
	"$(BINARIES)/loadtest" twin --prometheus $(PROMETHEUS) $(TWIN)

upgrade:
	@if [ ! -x "$(FROM)" ]; then echo "usage: make upgrade FROM=binary, the pleiades of an earlier release"; exit 2; fi
	@scripts/setup prometheus
	@$(MAKE) --no-print-directory loadtest
	for n in 3 10; do \
	    "$(BINARIES)/loadtest" chaos --faults upgrade --ingesters $$n --samples-per-second 2000 $(CHAOS) \
	        --pleiades "$(abspath $(FROM))" --other "$(BINARIES)/pleiades" || exit 1; \
	done

attack: loadtest
	"$(BINARIES)/loadtest" attack $(ATTACK)

differential: setup
	PLEIADES_DIFFERENTIAL_CASES=$(CASES) cargo test -p tsdb -p merge --locked --profile $(PROFILE) -- \
	    differential a_transfer_merges a_running_digest graphs_of_short_lived

sim: setup
	PLEIADES_SIM_FIRST_SEED=$(FIRST_SEED) PLEIADES_SIM_SEEDS=$(SEEDS) cargo test -p sim --locked --profile $(PROFILE) --test seeds -- --nocapture

mutations: setup
	@sim/mutations.py

# Fuzzing has compiler flags of its own, with which binaries would not find shared libraries.
fuzz:
	@ROCKSDB=source scripts/setup
	@scripts/fuzz $(FUZZ_SECONDS)

chart:
	@scripts/chart-files

test-chart:
	@scripts/kubectl
	@scripts/helm
	@scripts/kubernetes
	@PATH="$$PWD/bin:$$PATH" scripts/test-chart.py

manifests:
	@scripts/validate-manifests

image:
	docker build -f deploy/Dockerfile -t $(IMAGE) --build-arg PROFILE=$(SHIPPED_PROFILE) --build-arg PLEIADES_COMMIT=$(COMMIT) \
	    --label org.opencontainers.image.version=$(VERSION) --label org.opencontainers.image.revision=$(COMMIT) .

test-image:
	@scripts/test-image $(IMAGE)

ui: setup
	@scripts/ui

ui-test: build ui
	@scripts/setup $(BROWSER_PACKAGES)
	npm --prefix ui run --silent test:browser

screenshots: build ui
	@scripts/setup $(BROWSER_PACKAGES) fonts-inter fonts-jetbrains-mono
	npm --prefix ui run --silent screenshots

verify: ui
	@scripts/setup $(LINT_PACKAGES)
	scripts/lint
	cargo fmt --all --check
	cargo fmt --manifest-path fuzz/Cargo.toml --check
	sim/mutations.py --check
	cargo clippy --workspace --all-targets --locked -- -D warnings
	cargo clippy --workspace --test e2e --locked -- -D warnings
	cargo clippy --manifest-path fuzz/Cargo.toml --locked -- -D warnings
	npm --prefix ui run --silent check
	@if cargo deny --version >/dev/null 2>&1; then cargo deny --locked check bans licenses sources; \
	    else echo "cargo-deny is not installed: bans, licences and sources were not checked"; fi

fix: setup
	cargo fmt --all
	cargo clippy --workspace --all-targets --fix --allow-dirty --allow-staged

bench: loadtest
	@scripts/setup prometheus victoria-metrics
	"$(BINARIES)/loadtest" bench $(BENCH)

clean:
	rm -rf bin data data-all dist ui/dist ui/node_modules ui/screenshots
