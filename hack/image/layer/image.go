package layer

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// Spec is the configuration and metadata of an image.
type Spec struct {
	// Arch is a GOARCH; the system is always Linux.
	Arch string
	// User has the form "<uid>:<gid>". With a name, a kubelet could not tell without a lookup that
	// the user is not root.
	User       string
	Entrypoint []string
	Env        []string
	Labels     map[string]string
	// Volumes are paths, and Ports have the form "3180/tcp".
	Volumes, Ports []string
	Healthcheck    *v1.HealthConfig
	// Annotations go into the manifest, where registries read them. Labels go into the configuration.
	Annotations map[string]string
	// Created defaults to the Unix epoch.
	Created time.Time
}

// Image stacks the layers, with the first at the bottom. The same Spec and layers give the same digest.
func Image(s Spec, layers ...v1.Layer) (v1.Image, error) {
	created := s.Created.UTC()
	if s.Created.IsZero() {
		created = time.Unix(0, 0).UTC()
	}

	base := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	img, err := mutate.ConfigFile(base, &v1.ConfigFile{
		OS: "linux", Architecture: s.Arch, Created: v1.Time{Time: created}, RootFS: v1.RootFS{Type: "layers"},
		Config: v1.Config{
			User: s.User, Entrypoint: s.Entrypoint, Env: s.Env, Labels: s.Labels, WorkingDir: "/",
			Volumes: set(s.Volumes), ExposedPorts: set(s.Ports), Healthcheck: s.Healthcheck,
		},
	})
	if err != nil {
		return nil, err
	}

	if img, err = mutate.AppendLayers(img, layers...); err != nil || len(s.Annotations) == 0 {
		return img, err
	}

	annotated, ok := mutate.Annotations(img, s.Annotations).(v1.Image)
	if !ok {
		return nil, errors.New("an image with annotations is no image")
	}
	return annotated, nil
}

func set(members []string) map[string]struct{} {
	out := map[string]struct{}{}
	for _, m := range members {
		out[m] = struct{}{}
	}
	return out
}

// Save writes the image to file in the format of `docker save`, which docker, kind and containerd
// load. It creates missing directories. A failure leaves no partial file, and keeps an existing
// file unchanged. If tag names no registry, those tools read it as docker.io/library/<tag>.
func Save(file, tag string, img v1.Image) error {
	ref, err := name.NewTag(tag)
	if err != nil {
		return err
	}
	return replace(file, func(w io.Writer) error { return tarball.Write(ref, img, w) })
}

// replace atomically replaces file with the output of write.
func replace(file string, write func(io.Writer) error) (err error) {
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}

	f, err := os.CreateTemp(filepath.Dir(file), filepath.Base(file)+".*")
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.Remove(f.Name()))
		}
	}()

	err = errors.Join(write(f), f.Chmod(0o644), f.Close())
	if err != nil {
		return fmt.Errorf("writing %s: %w", file, err)
	}
	return os.Rename(f.Name(), file)
}
