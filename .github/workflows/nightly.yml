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
    # hack/install needs Debian's packages, because Ubuntu ships Firefox and Chromium only as snaps.
    container:
      # This is Debian 12 with git, make and a C compiler. Without git, the checkout has no history.
      image: buildpack-deps:bookworm
      # The end-to-end tests create namespaces and cgroups, and use /dev/kvm. Other tests wait for
      # orphaned processes to end, which needs an init process. Browsers need the shared memory.
      options: --privileged --cgroupns=host --init --shm-size=2g
      volumes:
      - /usr/share/miniconda:/usr/share/miniconda # hack/python-env needs conda, which Debian lacks
      - /usr/local/lib/android:/unused/android
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        targets:
        - test-full
        - test-race
        - test-crash
        - test-mutation
        - test-python test-console test-mirror monitoring demo-gcp
        - test-docs
        - supply
        - test-image e2e-kubernetes
        - e2e-kvm
        - fuzz
        - bench bench-gateway bench-fleet
        - bench-crawl bench-pace bench-nights soak
        - bench-real bench-worlds
    steps:
    # GitHub guarantees only 14 GB of free disk space, which the build caches can exceed.
    - run: find /unused/android -mindepth 1 -delete
    - run: echo /usr/share/miniconda/condabin >>"$GITHUB_PATH"
    - uses: actions/checkout@v7
      with:
        fetch-depth: 0
        persist-credentials: false
    # The steps run as root. Git rejects another user's repository, and Firefox another user's home.
    - run: chown -R root:root "$GITHUB_WORKSPACE" "$HOME"
    - uses: actions/setup-go@v7
      with:
        go-version: 1.27.x
        check-latest: true
        cache-dependency-path: '**/go.sum'
    - uses: actions/setup-node@v7
      with:
        node-version: 26
    - run: CI_FULL=1 .ci/run ${{ matrix.targets }}
