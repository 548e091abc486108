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
    container: &debian # Debian 12 with Node.js 26 and git; steps run as root.
      image: node:26-bookworm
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

  # The tests that otherwise run behind the imitation of current Consul, on real releases. 1.21.5 has the strictest key validation.
  consul:
    if: github.event_name != 'pull_request'
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        consul: ['1.15.10', '1.20.6', '1.21.5', '1.22.7', '2.1.0']
    container: *debian
    steps:
      - *checkout
      - *trust
      - *micromamba
      # Not by CONSUL_VERSION: after a failed download the tests would use Debian's 1.8.7, and pass.
      - name: Install Consul ${{ matrix.consul }}
        env:
          VERSION: ${{ matrix.consul }}
        working-directory: /tmp
        run: |
          base="https://releases.hashicorp.com/consul/$VERSION/consul_$VERSION"
          curl --fail --silent --show-error --retry 3 --remote-name-all "${base}_linux_amd64.zip" "${base}_SHA256SUMS"
          sha256sum --check --ignore-missing "consul_${VERSION}_SHA256SUMS"
          unzip "consul_${VERSION}_linux_amd64.zip" consul -d /usr/local/bin
      - run: .ci/run integration firstday --release integration/consul/ integration/cli/init integration/samples suites/firstday/
        env:
          CONSUL_BIN: /usr/local/bin/consul

  # The release check, in parts: a hosted job ends after six hours. The part `versions` takes longer than that.
  long:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 355
    strategy:
      fail-fast: false
      matrix:
        suites:
          - checks mutants unit sim model integration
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
          node-version: 26
      - run: npm test -- containers
