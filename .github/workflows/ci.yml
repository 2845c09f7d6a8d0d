# This workflow passes actionlint, but has not been run on GitHub.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: debian:12
      options: --privileged --init  # the tests make network namespaces and mount small file systems
    steps:
      - run: apt-get update && apt-get install -y bzip2 ca-certificates curl git libc6-dev xz-utils
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0  # the linters compare with the latest release
      - uses: actions/setup-go@v6
        with: { go-version: "1.27" }
      - uses: actions/setup-node@v5
        with: { node-version: "26" }
      - uses: actions/setup-java@v5
        with: { distribution: temurin, java-version: "25" }
      - uses: stCarolas/setup-maven@v5
        with: { maven-version: 3.10.3 }
      - uses: mamba-org/setup-micromamba@v2
      - run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          cmake/install-toolchain /opt/toolchain
          echo /opt/toolchain/bin >>"$GITHUB_PATH"
      - run: .ci/run
