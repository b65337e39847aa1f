name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 75
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
          # The tests of upgrades and backups run earlier releases from the history.
          fetch-depth: 0
      - uses: denoland/setup-deno@v2
        with:
          deno-version: 2.9.6
      - uses: actions/setup-node@v6
        with:
          node-version: 22
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          cache: false
      # Git refuses root a repository that another user owns.
      - run: sudo git config --system --add safe.directory "$GITHUB_WORKSPACE"
      # Root installs the databases, and the tests need it for network namespaces, mounts and cgroups.
      - run: sudo env "PATH=$PATH" CI=true bash .ci/run --full

  # The suites that `deno task test:platforms` runs under emulation, on the real systems.
  platforms:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm, macos-15-intel, macos-15, windows-2025]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: denoland/setup-deno@v2
        with:
          deno-version: 2.9.6
      - uses: actions/setup-node@v6
        with:
          node-version: 22
      - run: deno task test:platforms native
      # On Windows the command is a batch file, whose kill would not reach the server.
      - name: Run the smoke test on the npm command
        if: runner.os != 'Windows'
        run: |
          git archive --prefix=package/ -o "$RUNNER_TEMP/server.tgz" HEAD
          npm install -g "$RUNNER_TEMP/server.tgz"
          deno task smoke "$(command -v nats-streaming-server)"
