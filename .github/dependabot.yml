# Every go.mod of this repository has an entry: a test compares them.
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
  - /hack/tools/govulncheck
  - /hack/tools/h2spec
  - /hack/tools/helm
  - /hack/tools/lint
  schedule: {interval: weekly}
  ignore:
  - dependency-name: github.com/digitalocean/godo # later versions link MPL-2.0 modules, which `make sbom` rejects
  groups:
    kubernetes: # they only fit together
      patterns: ["k8s.io/*", "sigs.k8s.io/*"]
    opentelemetry:
      patterns: ["go.opentelemetry.io/*"]
- package-ecosystem: github-actions
  directory: /
  schedule: {interval: weekly}
