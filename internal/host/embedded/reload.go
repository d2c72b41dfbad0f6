package embedded

import (
	"context"
	"fmt"
	"os"
	"sync"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/input/manifest"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/filewatch"
)

const (
	// A file is read when it has not changed for settleTime, because half of one can be valid too. It is also read at rereadInterval, for
	// the file systems that report no changes, such as the shared directories of a container.
	settleTime, rereadInterval = time.Second, 2 * time.Second
)

// Follow reloads the files and the list until Stop. report gets the problem of a subject, or "" when that has ended.
func (in *Instance) Follow(ctx context.Context, report func(subject, problem string)) {
	files := &reloader{in: in, files: in.o.Files, report: report}
	for i, file := range in.o.Files {
		if info, err := os.Stat(file.Path); err != nil || !info.Mode().IsRegular() { // a pipe can be read only once
			continue
		}
		in.run(ctx, func(ctx context.Context) error {
			w := filewatch.Watcher{Path: file.Path, Limit: manifest.MaxBytes, Clock: clock.RealClock{}, Interval: rereadInterval, Settle: settleTime, Known: file.Data}
			w.Changed = func(data []byte, err error) { files.changed(ctx, i, File{Path: file.Path, Data: data, Err: err}) }
			return w.Run(ctx)
		})
	}
	if list := in.o.List; list != nil {
		in.run(ctx, func(ctx context.Context) error {
			list.Follow(ctx, in.Client, in.o.Notify, func(problem string) { report(fromList, problem) })
			return nil
		})
	}
}

// reloader applies all files together, because a Proxy can have its Secret in another.
type reloader struct {
	in     *Instance
	report func(subject, problem string)

	mu    sync.Mutex
	files []File
}

func (r *reloader) changed(ctx context.Context, index int, file File) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.files[index] = file
	objects, err := Decode(ctx, r.files, r.in.o.Namespace)
	if err != nil {
		r.report(fromFiles, fmt.Sprintf("the files were not reloaded, so their earlier objects stay in use: %v", err))
		return
	}
	r.in.load(objects)
	r.report(fromFiles, "")
	r.in.o.Notify(fmt.Sprintf("Reloaded %s. Proxies: %d. Sites: %d. Budgets: %d.", file.Path, len(objects.Proxies), len(objects.Sites), len(objects.Budgets)))
}
