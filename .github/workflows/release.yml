# docs/development/releases.md lists the steps to take before pushing the tag.
name: release
on:
  push:
    tags: ['v*']
permissions:
  contents: read
concurrency:
  group: release
jobs:
  # The job that compiles the release has no permission to publish. The job that publishes compiles
  # only the tool that pushes the images.
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    env:
      VERSION: ${{ github.ref_name }}
    steps:
    # Registries do not accept capital letters in a name.
    - run: echo "IMAGE=ghcr.io/${GITHUB_REPOSITORY_OWNER,,}/egress-proxies-operator" >>"$GITHUB_ENV"
    - uses: actions/checkout@v7
      with:
        fetch-depth: 0
        persist-credentials: false
    - uses: actions/setup-go@v7
      with:
        go-version: 1.27.x
        check-latest: true
        cache: false # files cached by other runs must not get into a release
    - run: make vulncheck REQUIRED=1
    - run: make release VERSION="$VERSION"
    - run: make sbom VERSION="$VERSION"
    # This compares two builds, of which the second starts with an empty build cache.
    - run: make reproducible VERSION="$VERSION" COLD=1
    - uses: actions/upload-artifact@v7
      with:
        name: release
        path: dist/release/
        if-no-files-found: error

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write # to create the release
      packages: write # to push the images
      id-token: write # to identify this workflow in the attestations
      attestations: write
    env:
      VERSION: ${{ github.ref_name }}
    steps:
    # Registries do not accept capital letters in a name.
    - run: echo "IMAGE=ghcr.io/${GITHUB_REPOSITORY_OWNER,,}/egress-proxies-operator" >>"$GITHUB_ENV"
    - uses: actions/checkout@v7
      with:
        persist-credentials: false
    - uses: actions/setup-go@v7
      with:
        go-version: 1.27.x
        check-latest: true
        cache: false
    - uses: actions/download-artifact@v8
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
    - uses: actions/attest-build-provenance@v4
      with:
        subject-path: dist/release/*
    - uses: actions/attest-build-provenance@v4
      with:
        subject-name: ${{ env.IMAGE }}
        subject-digest: ${{ steps.image.outputs.digest }}
        push-to-registry: true
    - uses: actions/attest-build-provenance@v4
      with:
        subject-name: ${{ steps.all-in-one.outputs.name }}
        subject-digest: ${{ steps.all-in-one.outputs.digest }}
        push-to-registry: true
    - run: gh release create "$VERSION" --verify-tag --prerelease="$PRERELEASE" --title "$VERSION" --notes "See CHANGELOG.md." dist/release/*
      env:
        PRERELEASE: ${{ contains(github.ref_name, '-') }}
        GH_TOKEN: ${{ github.token }}
        GH_REPO: ${{ github.repository }}
