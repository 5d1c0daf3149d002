# Runs the random tests with new seeds every night. The log ends with the command that repeats a failure.
name: long-test
on:
  schedule:
    - cron: "43 1 * * *"
  workflow_dispatch:
    inputs:
      seed:
        description: The seed of an earlier run. By default, a new one is drawn.
permissions:
  contents: read

jobs:
  long-test:
    strategy:
      fail-fast: false
      matrix:
        steps: [unoptimized, properties model sim mutations fuzz twin chaos]
    runs-on: ubuntu-24.04
    timeout-minutes: 330
    container:
      image: rust:1.95-bookworm
      options: --init --privileged
    env:
      PLEIADES_CACHE: /tmp/pleiades
      SEED: ${{ inputs.seed }}
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/tools
      - run: make long-test SCALE=10 STEPS='${{ matrix.steps }}'
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: failing-fuzz-inputs
          path: /tmp/pleiades/fuzz/*-found
          if-no-files-found: ignore
