package images

import (
	"context"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/egress-proxies/egress-proxies-operator/hack/image/layer"
)

const (
	// OperatorName is the operator's image without a tag, as the manifests name it.
	OperatorName = "egress-proxies-operator"
	// OperatorUser is the user and group that the operator runs as. They match no account on a host.
	OperatorUser = "65532:65532"

	programs = "/usr/local/bin"
	// roots is where Go looks first for the certificates it trusts.
	roots = "/etc/ssl/certs/ca-certificates.crt"
)

// OperatorOptions are the inputs of the operator's image.
type OperatorOptions struct {
	Arch string // GOARCH
	Stamp
	// Roots is a PEM file of the CA certificates that the operator trusts when it probes HTTPS
	// targets and calls cloud APIs. If it is empty, Mozilla's roots are used.
	Roots string
}

// shipped names the programs of the image and the release archives. Each is built from the
// directory of its name in cmd.
var shipped = []string{"operator", "egress-proxy", "egress-gateway", "epx"}

// shippedIn returns the path of each shipped program in dir.
func shippedIn(dir string) (paths []string) {
	for _, p := range shipped {
		paths = append(paths, filepath.Join(dir, p))
	}
	return paths
}

// Programs compiles the shipped programs into dir, and writes their Documents beside them. It
// blocks until the compiler has finished, which takes minutes without a build cache.
func Programs(ctx context.Context, dir string, o OperatorOptions) error {
	return programsWith(ctx, dir, o, func() ([]string, error) { return nil, nil })
}

// programsWith is like Programs, but also calls add, which puts further programs into dir and
// returns their names. The bill of materials lists them as files.
func programsWith(ctx context.Context, dir string, o OperatorOptions, add func() ([]string, error)) error {
	// The quick checks come before the slow build.
	if err := o.check(); err != nil {
		return err
	}
	certificates, err := readRoots(o.Roots)
	if err != nil {
		return err
	}

	if err := build(ctx, dir, o.Arch, o.Stamp, shippedIn("cmd")...); err != nil {
		return err
	}
	others, err := add()
	if err != nil {
		return err
	}

	return describe(ctx, dir, o.Stamp, certificates, others)
}

// Operator returns an image with the files that Programs writes. It blocks for as long as Programs
// does.
func Operator(ctx context.Context, o OperatorOptions) (v1.Image, error) {
	dir, err := os.MkdirTemp("", "operator-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	if err := Programs(ctx, dir, o); err != nil {
		return nil, err
	}
	return operatorImage(o, dir)
}

// operatorImage builds the operator's image from the programs and documents in dir.
func operatorImage(o OperatorOptions, dir string) (v1.Image, error) {
	return assemble(o, dir, layer.Spec{Labels: o.labels(), Entrypoint: []string{programs + "/operator"}})
}

// assemble completes spec and stacks the layers. The base files come first, then the layers in
// between, and then the programs and documents in dir.
func assemble(o OperatorOptions, dir string, spec layer.Spec, between ...v1.Layer) (v1.Image, error) {
	certificates, err := readRoots(o.Roots)
	if err != nil {
		return nil, err
	}
	base, err := operatorBase(certificates)
	if err != nil {
		return nil, err
	}

	var entries []layer.Entry
	for _, p := range shipped {
		entries = append(entries, layer.Copy(path.Join(programs, p), 0o755, filepath.Join(dir, p)))
	}
	for _, p := range Documents() {
		entries = append(entries, layer.Copy(path.Join(documentsDir, p), 0o644, filepath.Join(dir, p)))
	}
	top, err := layer.New(entries...)
	if err != nil {
		return nil, err
	}

	if spec.Created, err = o.created(); err != nil {
		return nil, err
	}
	spec.Arch, spec.User, spec.Annotations = o.Arch, OperatorUser, spec.Labels
	spec.Env = append([]string{"PATH=" + programs + ":/usr/bin:/bin"}, spec.Env...)
	return layer.Image(spec, slices.Concat([]v1.Layer{base}, between, []v1.Layer{top})...)
}

// Maker is Operator or AllInOne.
type Maker func(context.Context, OperatorOptions) (v1.Image, error)

// Index returns an image for each of the architectures.
func Index(ctx context.Context, image Maker, o OperatorOptions, archs ...string) (v1.ImageIndex, error) {
	var all []v1.Image
	var annotations map[string]string
	for _, arch := range archs {
		o.Arch = arch
		img, err := image(ctx, o)
		if err != nil {
			return nil, err
		}
		manifest, err := img.Manifest()
		if err != nil {
			return nil, err
		}
		all, annotations = append(all, img), manifest.Annotations
	}
	return layer.Index(annotations, all...)
}

// operatorBase returns a layer with the system files that static Go programs need.
func operatorBase(certificates []byte) (v1.Layer, error) {
	return layer.New(
		layer.File(roots, 0o644, certificates),
		layer.File("/etc/passwd", 0o644, []byte("root:x:0:0:root:/:/sbin/nologin\noperator:x:65532:65532:operator:/:/sbin/nologin\n")),
		layer.File("/etc/group", 0o644, []byte("root:x:0:\noperator:x:65532:\n")),
		layer.File("/etc/nsswitch.conf", 0o644, []byte("hosts: files dns\n")),
		layer.Dir("/tmp", fs.ModeSticky|0o777),
	)
}
