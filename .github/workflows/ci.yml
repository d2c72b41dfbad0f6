name: ci
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}
jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
    - uses: actions/checkout@v7
      with:
        fetch-depth: 0 # the version is derived from the last tag
        persist-credentials: false
    - uses: actions/setup-go@v7
      with:
        go-version: 1.27.x
        check-latest: true
        cache-dependency-path: '**/go.sum'
    - uses: actions/setup-node@v7
      with:
        node-version: 26
    - run: sudo hack/install test
    - run: .ci/run
      env:
        REQUIRE_PROMTOOL: 1
