package standalone

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/embedded"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/manifest"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/atomicfile"
)

// loadedPoll is how often a command checks whether epx serve has applied its change.
const loadedPoll = 5 * time.Millisecond

// StoredObjects returns the path of the manifest with the Sites and Budgets that commands have
// given to epx serve. They share one file, so that a change of several is atomic. It has a
// directory of its own, because the reloader wakes for every write beside it.
func (d Dir) StoredObjects() string { return d.path(manifestsDir, "objects.json") }

// ChangeObjects replaces the stored manifest atomically with what change makes of it, unless that
// fails. Both are empty without objects. It blocks while another process does so, and then for at
// most timeout until epx serve has applied the result. Zero does not wait.
func (d Dir) ChangeObjects(ctx context.Context, timeout time.Duration, change func([]byte) ([]byte, error)) error {
	// The lock is held during the wait, so that epx serve sees this content before the next.
	unlock, err := lockDirectory(ctx, d.path(manifestsDir), io.Discard, "")
	if err != nil {
		return err
	}
	defer unlock()

	before := embedded.ReadStored(d.StoredObjects())
	if before.Err != nil {
		return before.Err
	}

	after, err := change(before.Data)
	if err != nil {
		return err
	}
	if len(after) > manifest.MaxBytes {
		return fmt.Errorf("the stored objects would be larger than %d MiB, so nothing was changed",
			manifest.MaxBytes>>20)
	}
	if err := d.writeObjects(after); err != nil {
		return fmt.Errorf("%w; nothing was changed", err)
	}
	if timeout == 0 {
		return nil
	}

	loaded, err := d.awaitLoaded(ctx, digest(after), timeout)
	if err != nil || loaded.Rejected == "" {
		return err
	}

	// Rejected objects would keep the next start from succeeding.
	if err := d.writeObjects(before.Data); err != nil {
		return fmt.Errorf("%s has rejected the change, which could not be undone: %s; %w",
			ServeCommand, loaded.Rejected, err)
	}
	return fmt.Errorf("%s; nothing was changed", loaded.Rejected)
}

func (d Dir) writeObjects(data []byte) error {
	if len(data) > 0 {
		return atomicfile.WriteExclusive(d.StoredObjects(), data)
	}
	if err := os.Remove(d.StoredObjects()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// awaitLoaded blocks until epx serve has read the stored manifest with that digest.
func (d Dir) awaitLoaded(ctx context.Context, stored string, timeout time.Duration) (loaded Loaded, err error) {
	err = wait.PollUntilContextTimeout(ctx, loadedPoll, timeout, true, func(context.Context) (bool, error) {
		if loaded, err = d.Loaded(); err != nil || loaded.Stored == stored {
			return true, err
		}
		_, err := d.supervisor()
		return false, err
	})

	switch {
	case errors.Is(err, ErrNotRunning):
		return loaded, fmt.Errorf("the change is saved for the next start, because %w", err)
	case errors.Is(err, context.DeadlineExceeded):
		return loaded,
			errors.Join(fmt.Errorf("the change is saved, but %s has not confirmed it within %s; see epx logs",
				ServeCommand, timeout),
				d.CheckSpaceToServe())
	}
	return loaded, err
}
