//go:build linux

package identity

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/instancelock"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/local"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/programs"
)

// built is the directory that binary builds into. It is empty until then.
var built string

// binary builds the real egress-proxy, once.
var binary = sync.OnceValues(func() (path string, err error) {
	built, err = os.MkdirTemp("", "epx-identity-")
	if err != nil {
		return "", err
	}
	return filepath.Join(built, "egress-proxy"), programs.Install(context.Background(), built, "egress-proxy")
})

// removeBinary removes what binary has built, if anything.
func removeBinary() {
	if built != "" {
		_ = os.RemoveAll(built)
	}
}

// stateDir is the state directory of a local provider on this host, with the provider's address pool.
type stateDir struct {
	w    *world
	dir  string
	pool string
	port int32
}

// newStateDir creates a state directory. Its processes are killed when the test ends.
func newStateDir(w *world, pool string, port int32) *stateDir {
	w.t.Helper()
	f := &stateDir{w: w, dir: w.t.TempDir(), pool: pool, port: port}
	w.t.Cleanup(func() {
		for file, r := range f.records() {
			if r.pid > 0 {
				_ = syscall.Kill(r.pid, syscall.SIGKILL)
				eventually.True(w.t, file+" being let go", func() bool { return f.records()[file].pid == 0 })
			}
		}
	})
	return f
}

// provider returns a local provider on this directory, for an operator with that owner.
func (f *stateDir) provider(owner provider.Owner) provider.Provider {
	f.w.t.Helper()
	path, err := binary()
	must(f.w.t, err)

	block, err := registry.ParseBlock(local.Type, fmt.Appendf(nil, "host: shared\nstateDir: %s\nbinary: %s\npool: [{listen: %s}]\n", f.dir, path, f.pool))
	must(f.w.t, err)

	p, err := local.New(f.w.t.Context(), provider.Options{
		Name: providerName, Block: block, Owner: owner, Window: provider.Window{Clock: f.w.clock, CallTimeout: callTimeout, Skew: skew},
	})
	must(f.w.t, err)
	f.w.t.Cleanup(func() { _ = p.(*local.Provider).Close() })
	return p
}

// record is the content of an instance's file, and the process that holds its lock, or 0 for none.
type record struct {
	text string
	pid  int
}

func (f *stateDir) records() map[string]record {
	found := map[string]record{}
	paths, err := filepath.Glob(filepath.Join(f.dir, "*.json"))
	must(f.w.t, err)

	for _, path := range paths {
		file, err := os.Open(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		must(f.w.t, err)

		pid, _, err := instancelock.Holder(file)
		must(f.w.t, err)
		text, err := os.ReadFile(path)
		must(f.w.t, errors.Join(err, file.Close()))
		found[filepath.Base(path)] = record{string(text), pid}
	}
	return found
}

// of returns the records that carry the UID of any of the Proxies.
func (f *stateDir) of(cluster *cluster, keys ...types.NamespacedName) map[string]record {
	f.w.t.Helper()
	found := map[string]record{}
	for file, r := range f.records() {
		for _, key := range keys {
			if strings.Contains(r.text, string(cluster.uid(key))) {
				found[file] = r
			}
		}
	}

	if len(found) != len(keys) {
		f.w.t.Fatalf("of %v there is %v", keys, found)
	}
	return found
}

// untouched checks that each record in before is unchanged and is still held by the same process.
func (f *stateDir) untouched(before map[string]record, after string) {
	f.w.t.Helper()
	now := f.records()
	for file, was := range before {
		if now[file] != was {
			f.w.t.Errorf("after %s: %s is %+v, it was %+v", after, file, now[file], was)
		}
	}
}

// file returns the path of the record of the Proxy's instance.
func (f *stateDir) file(cluster *cluster, key types.NamespacedName) string {
	f.w.t.Helper()
	return filepath.Join(f.dir, provider.NameFromUID(string(cluster.uid(key)))+".json")
}
