// Package config holds the manifests that epx needs at run time.
package config

import "embed"

// CRDs has one file for each CustomResourceDefinition.
//
//go:embed crd/crawl.example.com_*.yaml
var CRDs embed.FS

// CloudInit is the cloud-init template that installs a proxy on the VMs of any provider.
//
//go:embed cloud-init/user-data-v2.yaml
var CloudInit string

// CloudInitV1 is the previous version of CloudInit, which existing pools keep. It cannot listen with TLS.
//
//go:embed cloud-init/user-data.yaml
var CloudInitV1 string
