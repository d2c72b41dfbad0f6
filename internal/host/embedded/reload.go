package embedded

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/utils/clock"
	"k8s.io/utils/ptr"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/change"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/manifest"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/filewatch"
)

const (
	// A user's file is read when it has not changed for settleTime, because half of one can be
	// valid too. It is also read at rereadInterval, for the file systems that report no changes,
	// such as the shared directories of a container.
	settleTime, rereadInterval = time.Second, 2 * time.Second
)

// Load is the result of reading the files.
type Load struct {
	// Stored is the content of the stored file that was read. Rejected is nil if its objects are in use.
	Stored   []byte
	Rejected error
	// Origins are those of the Sites and Budgets in use.
	Origins []Origin
}

// Observer is told what Follow finds.
type Observer struct {
	// Report gets the problem of a subject, or "" when that has ended.
	Report func(subject, problem string)
	// Loaded is called at the start, and after each change once the gateway has applied it. The
	// calls do not overlap.
	Loaded func(Load)
}

// ReadStored reads the file with the objects of commands, which need not exist.
func ReadStored(path string) File {
	data, err := filewatch.Read(path, manifest.MaxBytes)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return File{Path: path, Data: data, Err: err, Stored: true}
}

// Follow reloads the sources, the stored file and the list until Stop.
func (in *Instance) Follow(ctx context.Context, observer Observer) {
	given := fileSet{sources: in.o.Sources, stored: in.o.Stored}
	r := &reloader{in: in, observer: observer, latest: given.clone(), inUse: given, objects: in.o.Objects}
	observer.Loaded(Load{Stored: given.stored.Data, Origins: r.objects.Origins})
	for i, source := range in.o.Sources {
		info, err := os.Stat(source.Path)
		if err == nil && (info.Mode().IsRegular() || source.IsDirectory) { // A pipe can be read only once.
			in.run(ctx, func(ctx context.Context) error { return r.watchSource(ctx, i, source) })
		}
	}

	in.run(ctx, func(ctx context.Context) error { return r.watchStored(ctx, given.stored) })
	in.watchVia(ctx, func(failure string) { observer.Report("via", failure) })
	if list := in.o.List; list != nil {
		in.run(ctx, func(ctx context.Context) error {
			list.Follow(ctx, in.Client, in.o.Notify, func(problem string) { observer.Report(fromList, problem) })
			return nil
		})
	}
}

// fileSet has the contents of all files. They are decoded together, because a Proxy can have its
// Secret in another.
type fileSet struct {
	sources []Source
	stored  File
}

func (s fileSet) clone() fileSet { return fileSet{slices.Clone(s.sources), s.stored} }

func (s fileSet) files() []File { return append(FilesOf(s.sources), s.stored) }

// reloader applies the files whenever one has changed.
type reloader struct {
	in       *Instance
	observer Observer

	mu sync.Mutex
	// latest is what was last read, and inUse what was last valid. objects belong to inUse.
	latest, inUse fileSet
	objects       *Objects
}

func (r *reloader) watchSource(ctx context.Context, index int, source Source) error {
	known, err := source.content()
	if err != nil {
		return err
	}

	w := filewatch.Watcher{
		Path:        source.Path,
		IsDirectory: source.IsDirectory,
		Clock:       clock.RealClock{},
		Interval:    rereadInterval,
		Settle:      settleTime,
		Known:       known,
	}
	w.Read = func() ([]byte, error) {
		source = source.reread()
		return source.content()
	}

	w.Changed = func([]byte, error) {
		r.change(ctx, source.Path, func(s *fileSet) { s.sources[index] = source })
	}
	return w.Run(ctx)
}

// watchStored does not let the file settle, because commands replace it atomically, and wait.
func (r *reloader) watchStored(ctx context.Context, stored File) error {
	w := filewatch.Watcher{Path: stored.Path, Clock: clock.RealClock{}, Interval: rereadInterval, Known: stored.Data}
	w.Read = func() ([]byte, error) {
		stored = ReadStored(stored.Path)
		return stored.Data, stored.Err
	}

	w.Changed = func([]byte, error) {
		r.change(ctx, stored.Path, func(s *fileSet) { s.stored = stored })
	}
	return w.Run(ctx)
}

// change reloads the files after update has put in the new content of path.
func (r *reloader) change(ctx context.Context, path string, update func(*fileSet)) {
	r.mu.Lock()
	defer r.mu.Unlock()

	update(&r.latest)
	problem := ""
	var rejected error
	if err := r.apply(ctx, path, r.latest); err != nil {
		problem = fmt.Sprintf("the files were not reloaded, so their earlier objects stay in use: %v", err)
		// A typo in one of the user's files must not keep a command from setting a limit.
		if stored := r.latest.stored; stored.Err != nil || !bytes.Equal(stored.Data, r.inUse.stored.Data) {
			rejected = r.apply(ctx, stored.Path, fileSet{r.inUse.sources, stored})
		}
	}

	r.observer.Report(fromFiles, problem)
	r.observer.Loaded(Load{Stored: r.latest.stored.Data, Rejected: rejected, Origins: r.objects.Origins})
}

// apply puts the objects of set into use, unless one is invalid. It blocks until the gateway has them.
func (r *reloader) apply(ctx context.Context, changedPath string, set fileSet) error {
	objects, err := Decode(ctx, set.files(), r.in.o.Namespace)
	if err != nil {
		return err
	}
	if err := r.checkPrices(objects); err != nil {
		return err
	}

	r.in.load(objects)
	r.inUse = set.clone()
	r.objects = objects
	if err := r.in.delivered.await(ctx, r.in.engine); err != nil && ctx.Err() == nil {
		r.in.o.Notify(fmt.Sprintf("Warning: the gateway has not confirmed the Sites and Budgets: %v.", err))
	}
	r.in.o.Notify(fmt.Sprintf("Reloaded %s. Proxies: %d. Sites: %d. Budgets: %d.",
		changedPath, len(objects.Proxies), len(objects.Sites), len(objects.Budgets)))
	return nil
}

// checkPrices rejects a new or changed Budget of a user's file that would limit nothing. The stored
// ones have been checked by their commands.
func (r *reloader) checkPrices(next *Objects) error {
	proxies := slices.Concat(ptr.Deref(r.in.listed.Load(), nil), next.Proxies)
	for _, b := range next.Budgets {
		isInUse := slices.ContainsFunc(r.objects.Budgets, func(old *v1alpha1.Budget) bool {
			return old.Namespace == b.Namespace && old.Name == b.Name && equality.Semantic.DeepEqual(old.Spec, b.Spec)
		})
		if isInUse || !next.IsInAFile(Origin{Kind: v1alpha1.KindBudget, Namespace: b.Namespace, Name: b.Name}) {
			continue
		}
		if err := change.CheckPrice(b, proxies); err != nil {
			return err
		}
	}
	return nil
}
