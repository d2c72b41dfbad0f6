package standalone

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"crypto/sha512"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"
)

const (
	downloadVersion = "v1.37.0"
	maxArchiveBytes = 256 << 20
	downloadTimeout = 15 * time.Minute
)

// archive is a release of etcd and kube-apiserver by the Kubernetes project.
type archive struct{ url, sha512 string }

// archiveFor returns the zero archive for a platform without a pinned checksum. New checksums are
// in the file envtest-releases.yaml of kubernetes-sigs/controller-tools.
func archiveFor(platform string) archive {
	sum := map[string]string{
		"linux-amd64": "1d1c453633b72c161a5d5a886cde7ac850be1a2ac796a9e1d4ffacacc64868295bdd2d57aa66cd0c158f5ce510f5dfe3fbc61ac21bd3dcfb875bd70658aa663a",
		"linux-arm64": "ae6a670502988200b0131c943758cfd3d3a58cf4e6247ef7f0e6a6467f1cd9a333c802e86101f0446b1b92a0e327387224e1e44fe1a4693da0929c6e529cfe9a",
	}[platform]
	if sum == "" {
		return archive{}
	}

	const name = "envtest-" + downloadVersion
	return archive{
		url: "https://github.com/kubernetes-sigs/controller-tools/releases/download/" +
			name + "/" + name + "-" + platform + ".tar.gz",
		sha512: sum,
	}
}

// download puts the control plane's programs into dir, which appears complete or not at all. It
// unpacks nothing before the checksum has matched.
func download(ctx context.Context, a archive, dir string, notes io.Writer) error {
	if a.url == "" {
		return errors.New("there is no pinned download for this platform")
	}
	if err := os.MkdirAll(filepath.Dir(dir), 0o750); err != nil {
		return err
	}

	work, err := os.MkdirTemp(filepath.Dir(dir), "download-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work) //nolint:errcheck // only a cache

	f, err := os.Create(filepath.Join(work, "archive"))
	if err != nil {
		return err
	}
	defer f.Close() //nolint:errcheck // it is read back below

	fmt.Fprintf(notes, "Downloading etcd and kube-apiserver once, from %s.\n", a.url)
	size, err := a.fetch(ctx, io.MultiWriter(f, &progress{notes: notes}))
	if err != nil {
		return err
	}

	programs := filepath.Join(work, "programs")
	if err := unpack(io.NewSectionReader(f, 0, size), programs); err != nil {
		return err
	}
	if err := os.Rename(programs, dir); err != nil && firstWith(controlPlane, dir) == nil {
		// Another epx may have been faster.
		return err
	}
	return nil
}

func (a archive) fetch(ctx context.Context, to io.Writer) (size int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, downloadTimeout)
	defer cancel()

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, a.url, nil)
	if err != nil {
		return 0, err
	}

	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, err
	}
	defer res.Body.Close() //nolint:errcheck // only read

	if res.StatusCode != http.StatusOK {
		return 0, fmt.Errorf("the server responded with status %d", res.StatusCode)
	}

	sum := sha512.New()
	size, err = io.Copy(io.MultiWriter(to, sum), io.LimitReader(res.Body, maxArchiveBytes))
	if err == nil && hex.EncodeToString(sum.Sum(nil)) != a.sha512 {
		err = errors.New("the archive does not have the pinned checksum")
	}
	return size, err
}

func unpack(from io.Reader, dir string) error {
	plain, err := gzip.NewReader(from)
	if err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o750); err != nil {
		return err
	}

	for files := tar.NewReader(plain); firstWith(controlPlane, dir) == nil; {
		h, err := files.Next()
		if err != nil {
			return fmt.Errorf("looking for etcd and kube-apiserver in the archive: %w", err)
		}

		i := slices.Index(controlPlane, path.Base(h.Name))
		if i < 0 || h.Typeflag != tar.TypeReg {
			continue
		}

		f, err := os.OpenFile(filepath.Join(dir, controlPlane[i]), os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o750) //nolint:gosec // a program
		if err != nil {
			return err
		}

		_, err = io.CopyN(f, files, h.Size)
		if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
			return err
		}
	}
	return nil
}

// progress writes a line for every 10 MiB.
type progress struct {
	notes io.Writer
	bytes int
}

func (p *progress) Write(data []byte) (int, error) {
	const step = 10 << 20
	before := p.bytes / step
	if p.bytes += len(data); p.bytes/step > before {
		fmt.Fprintf(p.notes, "  %d MiB\n", p.bytes>>20)
	}
	return len(data), nil
}
