# make test-all and the benchmarks take too long for every change.
name: nightly
on:
  schedule:
  - cron: '17 1 * * *'
  workflow_dispatch:
permissions:
  contents: read
jobs:
  full:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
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
    - run: sudo --preserve-env=PATH,HOME env "PATH=$PATH" CI_FULL=1 .ci/run
