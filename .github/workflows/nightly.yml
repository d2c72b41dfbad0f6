# The parts of make test-all, the fuzz tests and the benchmarks take too long to run for every
# change. Each job runs on a separate machine.
name: nightly
on:
  schedule:
  - cron: '17 1 * * *'
  workflow_dispatch:
permissions:
  contents: read
jobs:
  full:
    name: ${{ matrix.targets }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        targets:
        - test-full
        - test-race
        - test-mutation
        - test-python test-console test-mirror monitoring demo-gcp
        - test-docs
        - supply
        - test-image e2e-kubernetes
        - e2e-kvm
        - fuzz
        - bench bench-gateway bench-fleet
        - bench-crawl bench-pace soak
        - bench-real bench-worlds
    steps:
    - uses: actions/checkout@v5
      with:
        fetch-depth: 0
        persist-credentials: false
    - uses: actions/setup-go@v6
      with:
        go-version: 1.26.x
        check-latest: true
        cache-dependency-path: '**/go.sum'
    # The end-to-end tests create a cluster and a hypervisor, which needs root.
    - run: sudo --preserve-env=PATH,HOME env "PATH=$PATH" CI_FULL=1 .ci/run ${{ matrix.targets }}
