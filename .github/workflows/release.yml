# docs/development/releases.md says what comes before the tag.
name: release
on:
  push:
    tags: ['v*']
permissions:
  contents: read
concurrency:
  group: release
jobs:
  # What compiles the release holds no right to publish; what publishes compiles nothing but what pushes the image.
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    env:
      VERSION: ${{ github.ref_name }}
    steps:
    - run: echo "IMAGE=ghcr.io/${GITHUB_REPOSITORY_OWNER,,}/egress-proxies-operator" >>"$GITHUB_ENV" # registries take no capitals
    - uses: actions/checkout@v5
      with:
        fetch-depth: 0
        persist-credentials: false
    - uses: actions/setup-go@v6
      with:
        go-version: 1.26.x
        check-latest: true
        cache: false # nobody else's leftovers get into a release
    - run: make vulncheck REQUIRED=1
    - run: make release VERSION="$VERSION"
    - run: make sbom VERSION="$VERSION"
    # A second time, with nothing compiled before.
    - run: make reproducible VERSION="$VERSION" COLD=1
    - uses: actions/upload-artifact@v4
      with:
        name: release
        path: dist/release/
        if-no-files-found: error

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write # the release
      packages: write # the image
      id-token: write # who attests
      attestations: write
    env:
      VERSION: ${{ github.ref_name }}
    steps:
    - run: echo "IMAGE=ghcr.io/${GITHUB_REPOSITORY_OWNER,,}/egress-proxies-operator" >>"$GITHUB_ENV" # registries take no capitals
    - uses: actions/checkout@v5
      with:
        persist-credentials: false
    - uses: actions/setup-go@v6
      with:
        go-version: 1.26.x
        check-latest: true
        cache: false
    - uses: actions/download-artifact@v4
      with:
        name: release
        path: dist/release
    - run: sha256sum --check SHA256SUMS
      working-directory: dist/release
    - run: docker login ghcr.io --username "$ACTOR" --password-stdin <<<"$TOKEN"
      env:
        TOKEN: ${{ github.token }}
        ACTOR: ${{ github.actor }}
    - id: image
      run: |
        name=$(make push ARCHIVE="dist/release/egress-proxies-operator_${VERSION}_image.oci.tar")
        echo "digest=${name##*@}" >>"$GITHUB_OUTPUT"
    - id: all-in-one
      run: |
        name=$(make push IMAGE="${IMAGE%-operator}" ARCHIVE="dist/release/egress-proxies-operator_${VERSION}_all-in-one_image.oci.tar")
        printf 'name=%s\ndigest=%s\n' "${IMAGE%-operator}" "${name##*@}" >>"$GITHUB_OUTPUT"
    - uses: actions/attest-build-provenance@v3
      with:
        subject-path: dist/release/*
    - uses: actions/attest-build-provenance@v3
      with:
        subject-name: ${{ env.IMAGE }}
        subject-digest: ${{ steps.image.outputs.digest }}
        push-to-registry: true
    - uses: actions/attest-build-provenance@v3
      with:
        subject-name: ${{ steps.all-in-one.outputs.name }}
        subject-digest: ${{ steps.all-in-one.outputs.digest }}
        push-to-registry: true
    - run: gh release create "$VERSION" --verify-tag --prerelease="$PRERELEASE" --title "$VERSION" --notes "See CHANGELOG.md." dist/release/*
      env:
        PRERELEASE: ${{ contains(github.ref_name, '-') }}
        GH_TOKEN: ${{ github.token }}
        GH_REPO: ${{ github.repository }}
