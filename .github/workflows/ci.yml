name: CI

on:
  push:
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  linux:
    name: ${{ (github.event_name == 'schedule' || github.event_name == 'workflow_dispatch') && 'all' || 'run' }}
    runs-on: ubuntu-latest
    # The scripts install Debian's packages. The init process reaps the orphans of the tests that kill processes.
    container:
      image: rust:1.95-bookworm
      options: --init --shm-size 1g
    timeout-minutes: 360
    env:
      IS_NIGHTLY: ${{ github.event_name == 'schedule' || github.event_name == 'workflow_dispatch' }}
    steps:
      - uses: actions/checkout@v5
        with:
          # The compatibility checks build earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory '*'
      - run: rustup component add clippy rustfmt
      - uses: actions/setup-node@v5
        with:
          node-version: 22
      - if: env.IS_NIGHTLY == 'false'
        run: .ci/run
        timeout-minutes: 90
      - if: env.IS_NIGHTLY == 'true'
        uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - if: env.IS_NIGHTLY == 'true'
        run: .ci/all

  macos:
    name: tests on macOS
    runs-on: macos-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: cargo test --locked --no-fail-fast
