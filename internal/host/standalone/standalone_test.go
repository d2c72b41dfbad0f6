package standalone

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha512"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

func TestDir_ReadsFormatVersion1(t *testing.T) {
	want := state{
		1, true, "sample-discovery-token", "sample-gateway-token",
		"sample-kube-token", 3180, 8090, 26253, 0, 0, 0, digest(nil), "",
	}
	if got, err := Dir("testdata/1").load(); err != nil || got != want {
		t.Errorf("load() = %+v, %v, want %+v", got, err, want)
	}

	// A renamed entry would look like an empty store.
	if got := fmt.Sprintln(etcdDir, leasesFile, proxiesDir, providersFile,
		lockFile); got != "etcd leases.db proxies providers.yaml epx.lock\n" {
		t.Errorf("the entries are named %s", got)
	}
}

func TestPoolOf_CountsOnlyAddressesThatGiveAnExit(t *testing.T) {
	for _, c := range []struct{ name, addresses, preferred, exits, note string }{
		{"a laptop", "192.168.1.5 172.17.0.1 2001:db8::1", "192.168.1.5", "192.168.1.5", "give 1 exit,"},
		{
			"a server", "10.0.0.2 203.0.113.9 203.0.113.8 100.64.0.1 203.0.113.8",
			"10.0.0.2", "203.0.113.8 203.0.113.9", "give 2 exits",
		},
		{"only IPv6", "fd00::1 2001:db8::1 2001:db8::2", "", "2001:db8::1 2001:db8::2", "give 2 exits"},
		{"no route", "172.17.0.1", "", "", "no usable exit"},
	} {
		var addresses []netip.Addr
		for a := range strings.FieldsSeq(c.addresses) {
			addresses = append(addresses, netip.MustParseAddr(a))
		}

		preferred, _ := netip.ParseAddr(c.preferred)
		pool, note := poolOf(addresses, preferred)
		text := providersText("/a dir: #1", pool)
		var file struct {
			Providers []struct {
				Local struct {
					StateDir string
					Pool     []struct{ Exit string }
				}
			}
		}
		if err := yaml.Unmarshal([]byte(text), &file); err != nil || len(file.Providers) != 1 {
			t.Fatalf("%s: %v\n%s", c.name, err, text)
		}

		var exits []string
		for _, item := range file.Providers[0].Local.Pool {
			exits = append(exits, item.Exit)
		}

		if strings.Join(exits, " ") != c.exits || !strings.Contains(note, c.note) ||
			file.Providers[0].Local.StateDir != "/a dir: #1/proxies" {
			t.Errorf("%s: the note is %q and the file is\n%s", c.name, note, text)
		}
	}
}

func TestWithExit_ReplacesOnlyAMarkedAddressThatIsGone(t *testing.T) {
	first, next := netip.MustParseAddr("172.17.0.2"), netip.MustParseAddr("172.17.0.3")
	generated, _ := poolOf([]netip.Addr{first, next}, first)
	for _, c := range []struct {
		name, file string
		all        []netip.Addr
		preferred  netip.Addr
		replaced   bool
	}{
		{"another address", generated, []netip.Addr{next}, next, true},
		{"another route", generated, []netip.Addr{first, next}, next, false},
		{"no network", generated, nil, netip.Addr{}, false},
		{"the comment was removed", strings.ReplaceAll(generated, updatedComment, ""), []netip.Addr{next}, next, false},
		{"the exit was disabled", strings.ReplaceAll(generated, "  - {", "  # - {"), []netip.Addr{next}, next, false},
		{"the new address is an exit", strings.ReplaceAll(generated, "# - {", "- {"), []netip.Addr{next}, next, false},
	} {
		want := c.file
		if c.replaced {
			want = strings.ReplaceAll(want, first.String(), next.String())
		}
		if got := string(withExit([]byte(c.file), c.all, c.preferred)); got != want {
			t.Errorf("%s: got\n%s\nwant\n%s", c.name, got, want)
		}
	}
}

func TestDownload_InstallsOnlyAnArchiveWithThePinnedChecksum(t *testing.T) {
	var packed bytes.Buffer
	zipped := gzip.NewWriter(&packed)
	files := tar.NewWriter(zipped)
	for _, name := range []string{
		"../kubectl", "controller-tools/envtest/etcd", "controller-tools/envtest/kube-apiserver",
	} {
		_ = files.WriteHeader(&tar.Header{Name: name, Size: int64(len(name))})
		_, _ = files.Write([]byte(name))
	}
	files.Close()
	zipped.Close()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if w.Write(packed.Bytes()); r.URL.Path == "/changed" {
			w.Write([]byte{0})
		}
	}))
	defer server.Close()
	sum, cache := fmt.Sprintf("%x", sha512.Sum512(packed.Bytes())), t.TempDir()
	dir := filepath.Join(cache, "programs")

	err := download(t.Context(), archive{server.URL + "/changed", sum}, dir, io.Discard)
	if left, _ := os.ReadDir(cache); err == nil || !strings.Contains(err.Error(), "checksum") || len(left) > 0 {
		t.Errorf("a changed archive gave %v and left %v", err, left)
	}
	err = download(t.Context(), archive{server.URL, sum}, dir, io.Discard)
	got, _ := filepath.Glob(cache + "/*/*")
	if err != nil || firstWith(controlPlane, dir) == nil ||
		!slices.Equal(got, []string{dir + "/etcd", dir + "/kube-apiserver"}) {
		t.Errorf("the right archive gave %v and %v", err, got)
	}
}

func TestLogFile_KeepsTwoFilesOfBoundedSize(t *testing.T) {
	dir := t.TempDir()
	log, err := openLog(dir, "a")
	if err != nil {
		t.Fatal(err)
	}
	defer log.close()

	for range 5 {
		log.Write(make([]byte, maxLogBytes/2))
	}
	files, _ := os.ReadDir(dir)
	var sizes []int64
	for _, f := range files {
		info, _ := f.Info()
		sizes = append(sizes, info.Size())
	}

	if !slices.Equal(sizes, []int64{maxLogBytes / 2, maxLogBytes}) {
		t.Errorf("%v have the sizes %v", files, sizes)
	}
}
