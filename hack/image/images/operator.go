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
	// OperatorUser is who the operator runs as: nobody whom a host knows.
	OperatorUser = "65532:65532"

	programs = "/usr/local/bin"
	// roots is where Go looks first for the certificates it trusts.
	roots = "/etc/ssl/certs/ca-certificates.crt"
)

// OperatorOptions is what goes into the operator's image.
type OperatorOptions struct {
	Arch string // GOARCH
	Stamp
	// Roots is a file of CA certificates in PEM, with which the operator probes https targets and calls clouds. Mozilla's when
	// empty.
	Roots string
}

// shipped names the programs of the image and the release archives. Each is built from the directory of its name in cmd.
var shipped = []string{"operator", "egress-proxy", "egress-gateway", "epx"}

// shippedIn returns the path of each shipped program in dir.
func shippedIn(dir string) (paths []string) {
	for _, p := range shipped {
		paths = append(paths, filepath.Join(dir, p))
	}
	return paths
}

// Programs compiles the shipped programs into dir, and writes their Papers beside them. It blocks
// for as long as the compiler takes, minutes where nothing is cached.
func Programs(ctx context.Context, dir string, o OperatorOptions) error {
	return programsWith(ctx, dir, o, func() ([]string, error) { return nil, nil })
}

// programsWith is Programs with further programs, which add puts into dir and names. The bill of materials lists them as files.
func programsWith(ctx context.Context, dir string, o OperatorOptions, add func() ([]string, error)) error {
	// First what is quickly said to be wrong.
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

// Operator returns the image of what Programs makes. It blocks as long.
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

// operatorImage makes the operator's image of the programs and papers in dir.
func operatorImage(o OperatorOptions, dir string) (v1.Image, error) {
	return assemble(o, dir, layer.Spec{Labels: o.labels(), Entrypoint: []string{programs + "/operator"}})
}

// assemble completes spec, and puts the programs and papers in dir on top of the files that they need and the layers between.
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
	for _, p := range Papers() {
		entries = append(entries, layer.Copy(path.Join(papers, p), 0o644, filepath.Join(dir, p)))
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

// operatorBase is what static programs of Go need around them.
func operatorBase(certificates []byte) (v1.Layer, error) {
	return layer.New(
		layer.File(roots, 0o644, certificates),
		layer.File("/etc/passwd", 0o644, []byte("root:x:0:0:root:/:/sbin/nologin\noperator:x:65532:65532:operator:/:/sbin/nologin\n")),
		layer.File("/etc/group", 0o644, []byte("root:x:0:\noperator:x:65532:\n")),
		layer.File("/etc/nsswitch.conf", 0o644, []byte("hosts: files dns\n")),
		layer.Dir("/tmp", fs.ModeSticky|0o777),
	)
}
