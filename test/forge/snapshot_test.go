package forge

import (
	"archive/tar"
	"bytes"
	"debug/elf"
	"errors"
	"io"
	"log"
	"maps"
	"net/http/httptest"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/registry"
)

// TestASnapshotCanBePublished publishes the files of `make release SNAPSHOT=1` to a registry on
// loopback, as the release workflow would, and inspects what a node would pull.
func TestASnapshotCanBePublished(t *testing.T) {
	if os.Getenv("SNAPSHOT") != "1" {
		t.Skip("SNAPSHOT is not 1: make test-release makes one and runs this")
	}

	const version = "v0.0.0-snapshot"
	run(t, root+"/dist/release", "sha256sum", "--check", "--strict", "SHA256SUMS")
	if !strings.Contains(read(t, "dist/release/install.yaml"), "/egress-proxies-operator:"+version+"\n") {
		t.Error("install.yaml does not name the image of the release")
	}

	server := httptest.NewServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	defer server.Close()
	pushed := run(t, root, "hack/push", "dist/release/egress-proxies-operator_"+version+"_image.oci.tar", server.Listener.Addr().String()+"/operator:"+version)
	if !strings.Contains(pushed, "/operator@sha256:") {
		t.Fatalf("the workflow takes the digest from %q", pushed)
	}
	allInOne := run(t, root, "hack/push", "dist/release/egress-proxies-operator_"+version+"_all-in-one_image.oci.tar", server.Listener.Addr().String()+"/all:"+version)

	for arch, machine := range map[string]elf.Machine{"amd64": elf.EM_X86_64, "arm64": elf.EM_AARCH64} {
		pulled := filepath.Join(t.TempDir(), "root.tar")
		run(t, root, "hack/tool", "crane", "export", "--platform", "linux/"+arch, pushed, pulled)
		files := filesOf(t, pulled)
		if got, want := slices.Sorted(maps.Keys(files)), []string{
			"/etc/group", "/etc/nsswitch.conf", "/etc/passwd", "/etc/ssl/certs/ca-certificates.crt",
			"/usr/local/bin/egress-gateway", "/usr/local/bin/egress-proxy", "/usr/local/bin/epx", "/usr/local/bin/operator",
			"/usr/share/doc/egress-proxies-operator/LICENSE", "/usr/share/doc/egress-proxies-operator/THIRD-PARTY-NOTICES",
			"/usr/share/doc/egress-proxies-operator/sbom.cdx.json",
		}; !slices.Equal(got, want) {
			t.Fatalf("%s has %q, want %q", arch, got, want)
		}
		checkPrograms(t, files, machine, "operator", "egress-proxy", "egress-gateway", "epx")

		run(t, root, "hack/tool", "crane", "export", "--platform", "linux/"+arch, allInOne, pulled+".all")
		checkPrograms(t, filesOf(t, pulled+".all"), machine, "operator", "egress-proxy", "egress-gateway", "epx", "etcd", "kube-apiserver")
	}
}

// checkPrograms checks that an image's files include the programs, statically linked for the machine.
func checkPrograms(t *testing.T, files map[string][]byte, machine elf.Machine, programs ...string) {
	t.Helper()
	for _, program := range programs {
		f, err := elf.NewFile(bytes.NewReader(files["/usr/local/bin/"+program]))
		must(t, err)
		if dynamic := f.Section(".interp") != nil; f.Machine != machine || dynamic {
			t.Errorf("%s is for %s, want %s; it needs a loader: %t", program, f.Machine, machine, dynamic)
		}
	}
}

// run runs a program in dir and returns what it prints. The program must succeed.
func run(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	var stderr strings.Builder
	cmd.Dir, cmd.Stderr = dir, &stderr

	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", cmd, err, out, &stderr)
	}
	return strings.TrimSpace(string(out))
}

// filesOf returns the content of all entries of a tar archive except directories, by absolute path.
func filesOf(t *testing.T, archive string) map[string][]byte {
	t.Helper()
	r, err := os.Open(archive)
	must(t, err)
	defer r.Close()

	files := map[string][]byte{}
	for in := tar.NewReader(r); ; {
		h, err := in.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		must(t, err)
		if h.Typeflag != tar.TypeDir {
			files[path.Join("/", h.Name)], err = io.ReadAll(in)
			must(t, err)
		}
	}
}
