# Runs the lints and the parts of `make test-all` side by side.
name: test
on:
  pull_request:
  push:
    branches: [main]
permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        target: [verify, test, test-slow, test-scripts, test-package]
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      # The tests compare with Debian 12's Prometheus, and mount small disks in user namespaces.
      image: rust:1.95-bookworm
      options: --init --privileged
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/tools
      - run: make ${{ matrix.target }}
