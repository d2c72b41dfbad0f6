// Package manifests tests config/ and charts/. It builds every kustomization, renders the charts
// and applies the results to a real API server. It also runs the operator from its image, with the
// service account and permissions that the manifests define.
package manifests
