name: Tests

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 1 * * 6'
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container: &debian # Debian 12 with Node.js 20 and git; steps run as root.
      image: node:20-bookworm
      # The tests create network namespaces and mount file systems. --init reaps the processes of killed servers.
      options: --privileged --init --shm-size 2g
    steps:
      - &checkout
        uses: actions/checkout@v5
        with:
          # The upgrade tests build released commits.
          fetch-depth: 0
          persist-credentials: false
      - &trust
        name: Let root use the runner's checkout
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - &micromamba
        uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: .ci/run

  # The release check, in parts: a hosted job ends after six hours. The job `ci` has run the checks of types, lint and format.
  long:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 355
    strategy:
      fail-fast: false
      matrix:
        suites:
          - unit sim model integration
          - cluster
          - network
          - faults
          - sweep
          - differential drill events majors
          - firstday hints cases patroni adoption
          - consumers backups upgrade page install
          - packages hosts containers docs
    container: *debian
    steps:
      - *checkout
      - *trust
      - *micromamba
      - run: npm run release-check -- ${{ matrix.suites }}

  # Outside a container, so that the suite uses the runner's engine and pulls the real base images.
  containers:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - *checkout
      - *micromamba
      - uses: actions/setup-node@v5
        with:
          node-version: 20
      - run: npm test -- containers
