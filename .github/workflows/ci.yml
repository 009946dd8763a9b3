name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    # .ci/run installs packages of Debian 12, and its tests need namespaces, FUSE and loop devices.
    container:
      image: rust:1.95-bookworm
      options: --privileged --init
    steps:
      # Some tests become an ordinary user, to whom Ubuntu 24.04 denies user namespaces, also in this container.
      - run: echo 0 >/proc/sys/kernel/apparmor_restrict_unprivileged_userns
      - uses: actions/checkout@v7
      - uses: mamba-org/setup-micromamba@v3
      - run: rustup component add clippy rustfmt
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run
