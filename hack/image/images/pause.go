package images

import (
	"context"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// PauseName and SquidName are the tags of the images for test clusters. Container runtimes know
// them as docker.io/library/<name>. Their tag is not "latest", so a kubelet that has them does not
// contact a registry.
const (
	PauseName = "egress-proxies-pause:e2e"
	SquidName = "egress-proxies-squid:e2e"
)

// Pause compiles the program that holds a Pod's namespaces, and returns its image. arch is a GOARCH.
func Pause(ctx context.Context, arch string) (v1.Image, error) {
	return singleProgramImage(ctx, arch, "hack/image/pause")
}
