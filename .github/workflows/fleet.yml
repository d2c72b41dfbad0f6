# Ten thousand Proxies take too long for every change: docs/operations/capacity.md.
name: fleet
on:
  schedule:
  - cron: '43 3 * * 1'
  workflow_dispatch:
permissions:
  contents: read
jobs:
  bench-fleet:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
    - uses: actions/checkout@v5
      with:
        persist-credentials: false
    - uses: actions/setup-go@v6
      with:
        go-version: 1.26.x
        check-latest: true
        cache-dependency-path: '**/go.sum'
    - run: sudo hack/install bench
    # The bounds are about two cores.
    - run: taskset --cpu-list 0,1 make bench-fleet
