# The steps of .ci/run, side by side. A test holds the two to each other.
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
  step:
    name: ${{ matrix.target }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        target: [verify, lint, test, test-crash, test-scale, supply, demo, demo-gcp, bench, bench-fleet]
    env:
      DEMO: once
      REQUIRE_PROMTOOL: 1
      TEST_THEN: ''
      FLEET: 400
      FLEETFLAGS: -starts 2 -settle 0s -idle 20s
    steps:
    - uses: actions/checkout@v5
      with:
        fetch-depth: 0 # the version is that of the last tag
        persist-credentials: false
    - uses: actions/setup-go@v6
      with:
        go-version: 1.26.x
        check-latest: true
        cache-dependency-path: '**/go.sum'
    - if: matrix.target == 'test' # those of a real Squid and of the alerts are skipped without
      run: sudo hack/install cluster monitoring
    - run: make controlplane
    - run: make ${{ matrix.target }}

  # On a cluster, a libvirt and a Prometheus made for it, which take root.
  lane:
    name: ${{ matrix.target }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        target: [e2e-kubernetes, e2e-kvm, monitoring, test-docs]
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
    - run: sudo hack/install
    - run: sudo --preserve-env=PATH,HOME env "PATH=$PATH" make controlplane ${{ matrix.target }}
      env:
        REQUIRE_PROMTOOL: 1
        REQUIRE_WALK_PROGRAMS: 1
