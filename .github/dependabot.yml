# Every go.mod of this repository must be listed here. A test checks that.
version: 2
updates:
- package-ecosystem: gomod
  directories:
  - /
  - /hack/controlplane/build
  - /hack/monitoring/schema
  - /hack/supply
  - /hack/tools
  - /hack/tools/actionlint
  - /hack/tools/crane
  - /hack/tools/gotestsum
  - /hack/tools/govulncheck
  - /hack/tools/h2spec
  - /hack/tools/helm
  - /hack/tools/lint
  schedule: {interval: weekly}
  ignore:
  # later versions link MPL-2.0 modules, which `make sbom` rejects
  - dependency-name: github.com/digitalocean/godo
  groups:
    kubernetes: # these modules must be updated together
      patterns: ["k8s.io/*", "sigs.k8s.io/*"]
    opentelemetry:
      patterns: ["go.opentelemetry.io/*"]
- package-ecosystem: github-actions
  directory: /
  schedule: {interval: weekly}
