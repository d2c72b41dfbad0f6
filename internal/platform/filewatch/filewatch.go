// Package filewatch reports changes of a file, whether the file is written in place, replaced by a
// rename, or swapped together with its directory, as the kubelet does with ConfigMaps and Secrets.
package filewatch

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"k8s.io/utils/clock"
)

// DefaultInterval is how often a file is read even without a file system event, because some file
// systems send no events.
const DefaultInterval = time.Minute

// Read returns the content of a file of at most limit bytes.
func Read(path string, limit int64) ([]byte, error) {
	// Open the file without blocking, because opening a named pipe would block until another
	// process writes to it.
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // The file was only read.

	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file", path)
	}

	data, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err != nil {
		return nil, err
	}
	if int64(len(data)) > limit {
		return nil, fmt.Errorf("%s is larger than %d bytes", path, limit)
	}
	return data, nil
}

// Watcher watches one file.
type Watcher struct {
	// Path is the path of the file.
	Path string
	// Limit is the file's largest allowed size in bytes.
	Limit int64
	// Read is called instead of reading Path, unless it is nil.
	Read func() ([]byte, error)
	// IsDirectory says that Path is a directory. The function in the field Read then reads its entries.
	IsDirectory bool
	Clock       clock.WithTicker
	// Interval is how often the file is read even without a file system event. 0 means
	// DefaultInterval.
	Interval time.Duration
	// Settle is how long a new content, or a failure to read the file, must stay unchanged before
	// it is reported. Editors and scripts write a file in parts, and half of a file can look
	// complete to its reader. With 0, changes are reported at once.
	Settle time.Duration
	// Known is the content that the caller already uses, so it is not reported as a change.
	Known []byte
	// Changed is called with each new content of the file, and with the error of each failure to
	// read it. It never gets the same result twice in a row. It is called by one goroutine at a
	// time.
	Changed func(data []byte, err error)
}

// Run watches the file until ctx ends, and then returns nil. It blocks. If the system sends no
// events, because it has run out of watches or the directory is missing, Run reads the file at
// every interval and tries again to set up the watch.
func (w *Watcher) Run(ctx context.Context) error {
	// Watch the directory and not the file, because a watch on a file is lost when the file is
	// replaced.
	n := notices{folder: filepath.Dir(w.Path)}
	if w.IsDirectory {
		n.folder = w.Path
	}
	defer n.close()

	read := w.Read
	if read == nil {
		read = func() ([]byte, error) { return Read(w.Path, w.Limit) }
	}

	interval := w.Interval
	if interval == 0 {
		interval = DefaultInterval
	}

	tick := w.Clock.NewTicker(interval)
	defer tick.Stop()

	l := debouncer{settle: w.Settle, told: reading{hash: sha256.Sum256(w.Known)}}
	n.subscribe()
	for {
		data, err := read()
		wait, tell := l.observe(readingOf(data, err), w.Clock.Now())
		if tell {
			w.Changed(data, err)
		}

		var settled <-chan time.Time
		if wait > 0 {
			settled = w.Clock.After(wait)
		}

		select {
		case <-ctx.Done():
			return nil
		case <-tick.C():
			n.subscribe()
		case <-settled:
		case _, open := <-n.events:
			if !open {
				n.close()
			}
		case _, open := <-n.errors: // Events may have been lost, so read the file again.
			if !open {
				n.close()
			}
		}
	}
}
