package images

import (
	"context"
	"debug/buildinfo"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/egress-proxies/egress-proxies-operator/hack/image/layer"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane/assets"
)

const (
	// AllInOneName is the image that runs epx up, without a tag.
	AllInOneName = "egress-proxies"

	volume = "/data"
)

var controlPlane = []string{"etcd", "kube-apiserver"}

// AllInOne returns the operator's image with etcd and kube-apiserver added, and with epx up as its
// entry point. The two programs are compiled from the pinned modules, because their licences and
// bills of materials need the sources. Without a build cache, that takes five to fifteen minutes.
// Progress goes to standard error.
func AllInOne(ctx context.Context, o OperatorOptions) (v1.Image, error) {
	dir, err := os.MkdirTemp("", "all-in-one-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()

	if err := programsWith(ctx, dir, o, func() ([]string, error) { return controlPlane, assets.Build(ctx, o.Arch, dir, os.Stderr) }); err != nil {
		return nil, err
	}
	for _, name := range controlPlane {
		if err := describeControlPlane(ctx, dir, name); err != nil {
			return nil, err
		}
	}

	added, err := controlPlaneLayer(dir)
	if err != nil {
		return nil, err
	}

	labels := o.labels()
	labels["org.opencontainers.image.title"] = AllInOneName
	labels["org.opencontainers.image.licenses"] = "Apache-2.0 AND MPL-2.0"
	return assemble(o, dir, layer.Spec{
		Labels:     labels,
		Entrypoint: []string{programs + "/epx", "up", "--container"},
		// All writes go to the volume, so the root filesystem can be read-only. epx creates a
		// subdirectory there, because it must own its data directory, whichever user runs it.
		Env:     []string{"EPX_DATA_DIR=" + volume + "/epx", "HOME=" + volume, "TMPDIR=" + volume},
		Volumes: []string{volume},
		Ports:   []string{"3180/tcp", "8090/tcp", "8091/tcp"},
		// The container engine stores a health check's output. This command costs one API call, and
		// prints no secret.
		Healthcheck: &v1.HealthConfig{Test: []string{"CMD", programs + "/epx", "ca"}, StartPeriod: 3 * time.Minute},
	}, added)
}

// describeControlPlane writes the notices and the bill of materials of one program to licences/NAME
// in dir. They do not depend on this project's version, so that releases can share the layer.
func describeControlPlane(ctx context.Context, dir, name string) error {
	root, err := moduleRoot(ctx)
	if err != nil {
		return err
	}

	program := filepath.Join(dir, name)
	info, err := buildinfo.ReadFile(program)
	if err != nil {
		return err
	}

	// These are separate, unmodified programs. Kubernetes uses one module with MPL-2.0 files, and
	// one whose docs are CC-BY-SA-4.0.
	return runDescribe(ctx, root, "-also", "MPL-2.0 CC-BY-SA-4.0", "-root", filepath.Join(root, "hack", "controlplane", "build"),
		"-o", filepath.Join(dir, "licences", name), "-version", info.Main.Version, program)
}

func controlPlaneLayer(dir string) (v1.Layer, error) {
	// A container engine copies this mode to a new volume, so any user can write there.
	entries := []layer.Entry{layer.Dir(volume, fs.ModeSticky|0o777)}
	for _, name := range controlPlane {
		entries = append(entries, layer.Copy(path.Join(programs, name), 0o755, filepath.Join(dir, name)))
		for _, document := range []string{"THIRD-PARTY-NOTICES", "sbom.cdx.json"} {
			entries = append(entries, layer.Copy(path.Join(path.Dir(documentsDir), name, document), 0o644, filepath.Join(dir, "licences", name, document)))
		}
	}
	return layer.New(entries...)
}
