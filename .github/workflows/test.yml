# Runs the lints and all tests. GitHub sets CI, so a test that would be skipped fails.
name: test
on:
  pull_request:
  push:
    branches: [main]
permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      # The tests compare with Debian 12's Prometheus, and mount small disks in user namespaces.
      image: rust:1.95-bookworm
      options: --init --privileged
    steps:
      - uses: actions/checkout@v5
      - uses: azure/setup-kubectl@v4
        with:
          version: v1.34.3
      - uses: azure/setup-helm@v4
        with:
          version: v4.2.0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: rustup component add clippy rustfmt
      - run: make verify
      - run: make test
