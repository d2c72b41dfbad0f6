package standalone

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/input/importer"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/atomicfile"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// importsPoll is how often the supervisor looks for imports that were saved or deleted.
const importsPoll = time.Second

func (d Dir) savedImport(namespace, source string) string {
	return d.path(importsDir, namespace+"."+source+".json")
}

// SaveImport implements importer.SavedImports.
func (d Dir) SaveImport(namespace, source string, data []byte) error {
	if err := os.MkdirAll(d.path(importsDir), 0o700); err != nil {
		return err
	}
	return atomicfile.WriteExclusive(d.savedImport(namespace, source), data)
}

// DeleteImport implements importer.SavedImports.
func (d Dir) DeleteImport(namespace, source string) (existed bool, err error) {
	if err = os.Remove(d.savedImport(namespace, source)); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// repeater repeats the saved imports. It runs in epx up and not in the operator, where a tenant
// could make it fetch any URL.
type repeater struct {
	dir      Dir
	kube     kube.Client
	api      *client.Client
	problems *problems
	// running has the imports by their files.
	running map[string]repeatedImport
}

type repeatedImport struct {
	savedAt time.Time
	// stop returns when the import has ended.
	stop func()
}

// repeatImports starts a repeater, which ends before the programs that it calls.
func (s *supervisor) repeatImports(ctx context.Context, objects kube.Client, api *client.Client) {
	ctx, cancel := context.WithCancel(ctx)
	var done sync.WaitGroup
	r := &repeater{dir: s.dir, kube: objects, api: api, problems: s.problems, running: map[string]repeatedImport{}}
	done.Go(func() { r.run(ctx) })
	s.onStop(func() {
		cancel()
		done.Wait()
	})
}

// run blocks until ctx has ended.
func (r *repeater) run(ctx context.Context) {
	defer r.follow(ctx, nil)
	for tick := time.Tick(importsPoll); ctx.Err() == nil; {
		entries, _ := os.ReadDir(r.dir.path(importsDir)) // without the directory, there are none
		saved := map[string]time.Time{}
		for _, entry := range entries {
			if info, err := entry.Info(); err == nil && filepath.Ext(entry.Name()) == ".json" {
				saved[r.dir.path(importsDir, entry.Name())] = info.ModTime()
			}
		}

		r.follow(ctx, saved)
		select {
		case <-ctx.Done():
		case <-tick:
		}
	}
}

// follow runs exactly the imports of those files.
func (r *repeater) follow(ctx context.Context, saved map[string]time.Time) {
	for path, repeated := range r.running {
		if !saved[path].Equal(repeated.savedAt) {
			repeated.stop()
			r.problems.report(path, "")
			delete(r.running, path)
		}
	}

	for path, savedAt := range saved {
		if _, runs := r.running[path]; !runs {
			r.running[path] = repeatedImport{savedAt, r.start(ctx, path, savedAt)}
		}
	}
}

func (r *repeater) start(ctx context.Context, path string, savedAt time.Time) (stop func()) {
	var list *importer.List
	data, err := os.ReadFile(path)
	if err == nil {
		list, err = importer.Restore(data, r.kube, savedAt)
	}

	if err != nil {
		r.problems.report(path, fmt.Sprintf("the import in %s is not repeated: %v", path, err))
		return func() {}
	}

	ctx, cancel := context.WithCancel(ctx)
	var done sync.WaitGroup
	done.Go(func() {
		list.Follow(ctx, r.api, r.problems.notify, func(problem string) { r.problems.report(path, problem) })
	})
	return func() {
		cancel()
		done.Wait()
	}
}
