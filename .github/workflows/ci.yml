# This workflow passes actionlint. It has not run on GitHub yet.
name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:

permissions:
  contents: read

env:
  RUSTUP_TOOLCHAIN: "1.100"

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy,rustfmt
      - uses: actions/setup-go@v6
        with: { go-version-file: tests/helpers/interop/go.mod }
      - uses: actions/setup-python@v6
        with: { python-version-file: .python-version }
      - uses: actions/setup-java@v5
        with: { distribution: temurin, java-version: "25" }
      - uses: mamba-org/setup-micromamba@v2
      # Without micromamba or root, some checks are skipped, which fails the run.
      - run: sudo --preserve-env env "PATH=$PATH" bash .ci/run

  # `.ci/run` has no time for the samples of the default level, or for all types of the openraft adapter.
  plain:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: cargo test --locked
      - run: RAFTLOG_TESTS=ci cargo test --locked --package raftlog-openraft --test domain

  samples:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - uses: actions/setup-go@v6
        with: { go-version-file: tests/helpers/interop/go.mod }
      - uses: actions/setup-python@v6
        with: { python-version-file: .python-version }
      - uses: actions/setup-java@v5
        with: { distribution: temurin, java-version: "25" }
      - uses: mamba-org/setup-micromamba@v2
      - run: bash .ci/deep samples

  engine:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: bash .ci/deep engine

  packages:
    if: github.ref_type == 'tag'
    needs: [check, plain, samples, engine]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - name: The tag names this version
        run: test "$GITHUB_REF_NAME" = "v$(cargo pkgid | sed 's/.*[#@]//')"
      - run: cargo package --locked --workspace --exclude={kv-cluster,kvnode,pantry,raftlog-fuzz,ranges,schema-check,shelf,skipped-tests}
      - run: bash packaging/build
      - uses: actions/upload-artifact@v4
        with:
          name: raftlog-${{ github.ref_name }}
          if-no-files-found: error
          path: |
            target/package/raftlog-*.crate
            target/packages/*.deb
            target/packages/*.tar.gz
