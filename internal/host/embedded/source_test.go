package embedded

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/input/manifest"
)

func directoryWith(t *testing.T, size int, names ...string) string {
	dir := t.TempDir()
	for _, name := range names {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700),
			os.WriteFile(path, make([]byte, size), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestReadDirectory_TakesOnlyItsOwnManifests(t *testing.T) {
	dir := directoryWith(t, 1, "b.YML", "a.yaml", "c.json", "a.yaml~", ".#a.yaml",
		"README.md", "old.yaml/e.yaml", "..data/d.yaml")

	// The kubelet mounts the keys of a ConfigMap like this.
	if err := os.Symlink("..data/d.yaml", filepath.Join(dir, "d.yaml")); err != nil {
		t.Skip("this file system has no symbolic links: ", err)
	}

	var names []string
	for _, file := range ReadDirectory(dir).Files {
		names = append(names, filepath.Base(file.Path))
	}

	if got := strings.Join(names, " "); got != "a.yaml b.YML c.json d.yaml" {
		t.Errorf("the files are %s", got)
	}
}

func TestReadDirectory_IsBounded(t *testing.T) {
	var many []string
	for i := range manifest.MaxFiles + 1 {
		many = append(many, fmt.Sprint(i, ".yaml"))
	}

	for want, dir := range map[string]string{
		"more than 1000 manifests":    directoryWith(t, 0, many...),
		"larger than 16 MiB together": directoryWith(t, manifest.MaxBytes/2+1, "a.yaml", "b.yaml"),
	} {
		if _, err := Decode(t.Context(), ReadDirectory(dir).Files, "default"); err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
