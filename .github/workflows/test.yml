# Runs .ci/run on Debian, and the suites that need only the SDK on Arm, Windows and macOS.
# This workflow has been checked with actionlint, but has not been run.
name: Test

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  debian:
    runs-on: ubuntu-24.04
    container:
      # The scripts install Debian's packages, and the tests mount file systems and create namespaces.
      image: node:26-bookworm
      options: --privileged --init
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          # The version is derived from the tags, and the upgrade tests build earlier releases.
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-dotnet@v5
        with:
          global-json-file: global.json
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: .ci/run

  audit:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-dotnet@v5
        with:
          global-json-file: global.json
      - run: dotnet restore Actors.sln -p:NuGetAudit=true -p:NuGetAuditMode=all -warnaserror

  portable:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04-arm, windows-2025, macos-15]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-dotnet@v5
        with:
          global-json-file: global.json
      - run: dotnet test -c Release --solution tests/Portable.slnf --filter-class 'Granary.*' --minimum-expected-tests 1
      - name: Build and run the program
        run: dotnet run -c Release --project src/Granary.Server -- version
