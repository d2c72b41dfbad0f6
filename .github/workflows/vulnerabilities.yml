# This runs daily, and not only after a change, because new vulnerabilities are found in old code.
name: vulnerabilities
on:
  schedule:
  - cron: '17 5 * * *'
  workflow_dispatch:
permissions:
  contents: read
jobs:
  vulncheck:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
    - uses: actions/checkout@v7
      with:
        persist-credentials: false
    - uses: actions/setup-go@v7
      with:
        go-version: 1.27.x
        check-latest: true
        cache-dependency-path: '**/go.sum'
    - run: make vulncheck REQUIRED=1
