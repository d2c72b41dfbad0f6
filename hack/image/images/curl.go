package images

import (
	"context"
	"runtime"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/egress-proxies/egress-proxies-operator/hack/image/layer"
)

// CurlName is the tag of the image that stands for a user's crawler in test clusters.
const CurlName = "egress-proxies-curl:e2e"

// Curl builds an image from this host's curl and shell. It has no certificates, and nothing of this
// project.
func Curl(ctx context.Context) (v1.Image, error) {
	t := tree{}
	if err := t.addPrograms(ctx, "curl", "/bin/sh", "/usr/bin/curl"); err != nil {
		return nil, err
	}

	l, err := layer.New(append(t.entries(), layer.File("/etc/nsswitch.conf", 0o644, []byte("hosts: files dns\n")))...)
	if err != nil {
		return nil, err
	}
	return layer.Image(layer.Spec{
		Arch: runtime.GOARCH, User: "65535:65535", Entrypoint: []string{"/usr/bin/curl"}, Env: []string{"PATH=/usr/bin:/bin"},
	}, l)
}
