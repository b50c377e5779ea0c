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
    # .ci/deploy starts containers of its own, which needs the privilege.
    container:
      image: rust:1.95-bookworm
      options: --init --shm-size 1g --privileged
    timeout-minutes: 360
    env:
      IS_NIGHTLY: ${{ github.event_name == 'schedule' || github.event_name == 'workflow_dispatch' }}
    steps:
      - uses: actions/checkout@v5
        with:
          # The compatibility checks build the latest release from the history.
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
      - run: cargo test --locked --no-fail-fast --test cli --test lives

  release:
    name: build the release files
    if: github.event_name == 'push' && startsWith(github.ref, 'refs/tags/v')
    needs: linux
    runs-on: ubuntu-latest
    container:
      image: rust:1.95-bookworm
      options: --init --privileged
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory '*'
      - name: The tag names this version
        run: grep -x "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: deploy/release target/files
      # Before the tests, so that nothing that they install can change what is signed.
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: target/files
          if-no-files-found: error
      - run: ALTHING_RELEASE=target/files .ci/deploy

  # A job of its own, so that no build script runs with the right to sign or to publish.
  sign:
    name: sign and draft the release
    needs: release
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions:
      attestations: write
      contents: write
      id-token: write
    steps:
      - uses: actions/download-artifact@v5
        with:
          name: release
          path: files
      - run: sha256sum --check --strict SHA256SUMS
        working-directory: files
      - id: attest
        uses: actions/attest-build-provenance@v3
        with:
          subject-path: files/*
      - env:
          BUNDLE: ${{ steps.attest.outputs.bundle-path }}
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
        run: |
          cp "$BUNDLE" files/provenance.sigstore.json
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes 'See CHANGELOG.md.' files/*
