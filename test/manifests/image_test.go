package manifests

import (
	"archive/tar"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"

	"github.com/egress-proxies/egress-proxies-operator/hack/image/images"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/selfsigned"
)

// operatorImage returns the image that `make image` builds. It is built once for all tests of the
// package.
var operatorImage = sync.OnceValues(func() (v1.Image, error) {
	dir, err := os.MkdirTemp("", "roots-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()

	bundle := filepath.Join(dir, "roots.pem")
	// The bundle is generated, because the test's host may have no root certificates.
	if err := os.WriteFile(bundle, selfsigned.New(x509.Certificate{IsCA: true}).PEM, 0o600); err != nil {
		return nil, err
	}
	return images.Operator(context.Background(), images.OperatorOptions{Arch: runtime.GOARCH, Version: "under-test", Roots: bundle})
})

// keyPair returns a certificate and its key in PEM form.
func keyPair() (cert, key string) {
	c := selfsigned.New(x509.Certificate{DNSNames: []string{"localhost"}})
	return string(c.PEM), string(c.KeyPEM)
}

func TestTheImageFitsTheManifest(t *testing.T) {
	img, err := operatorImage()
	must(t, err)
	f, err := img.ConfigFile()
	must(t, err)

	o := kustomize(t, "default")
	spec, c := o.deployment(t).Spec.Template.Spec, o.container(t)
	if user := fmt.Sprintf("%d:%d", *spec.SecurityContext.RunAsUser, *spec.SecurityContext.RunAsGroup); user != f.Config.User {
		t.Errorf("the manifest runs it as %s, the image says %s", user, f.Config.User)
	}
	// The manifest must use the image's entry point, and so must have no command of its own.
	if c.Image != images.OperatorName || len(c.Command) > 0 || len(f.Config.Entrypoint) != 1 || filepath.Base(f.Config.Entrypoint[0]) != "operator" {
		t.Errorf("container %s runs %q; the image runs %q", c.Image, c.Command, f.Config.Entrypoint)
	}
}

// program unpacks the operator's image, and returns the path of its entry point.
func program(t *testing.T) string {
	t.Helper()
	img, err := operatorImage()
	must(t, err)
	f, err := img.ConfigFile()
	must(t, err)

	dir := t.TempDir()
	r := mutate.Extract(img)
	defer r.Close()
	for in := tar.NewReader(r); ; {
		h, err := in.Next()
		if errors.Is(err, io.EOF) {
			return filepath.Join(dir, f.Config.Entrypoint[0])
		}
		must(t, err)
		if h.Typeflag != tar.TypeReg {
			continue
		}

		at := filepath.Join(dir, h.Name)
		must(t, os.MkdirAll(filepath.Dir(at), 0o755))
		data, err := io.ReadAll(in)
		must(t, err)
		must(t, os.WriteFile(at, data, h.FileInfo().Mode().Perm()))
	}
}
