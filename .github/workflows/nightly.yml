# Runs the full tier, many new scenarios of the nemesis, and the tests with the newest Orleans, every night.
# A failure names its seed, and the logs are uploaded.
# This workflow has been checked with actionlint, but has not been run.
name: Nightly

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  full:
    strategy:
      fail-fast: false
      matrix:
        include:
          - { name: all, command: tests/run --full, scenarios: '' }
          - { name: nemesis, command: tests/run --full --only Nemesis, scenarios: '150' }
          - { name: orleans, command: tests/orleans-version newest, scenarios: '' }
    runs-on: ubuntu-24.04
    container:
      # The scripts install Debian's packages, and the nemesis mounts file systems.
      image: node:26-bookworm
      options: --privileged --init
    timeout-minutes: 300
    env:
      GRANARY_NEMESIS_SCENARIOS: ${{ matrix.scenarios }}
      # A scenario takes about a minute, so 150 could exceed a suite's default limit.
      GRANARY_PROJECT_TIMEOUT: ${{ matrix.scenarios && '270m' }}
    steps:
      - uses: actions/checkout@v5
        with:
          # Some scenarios build the last release.
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-dotnet@v5
        with:
          global-json-file: global.json
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: ${{ matrix.command }}
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: logs-${{ matrix.name }}
          path: |
            artifacts/nemesis
            artifacts/tests/last
