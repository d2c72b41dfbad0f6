//go:build linux

package isolation

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Kind is the purpose of a sandbox, such as "cluster". Sandboxes of different kinds ignore each other.
type Kind string

// prefix returns the prefix of the names of this kind's directories and cgroups.
func (k Kind) prefix() string { return "epx-" + string(k) + "-" }

// Sandbox holds the parts of a sandbox that outlive its namespaces.
type Sandbox struct {
	Name string // the name of the directory, and of the cgroup at the root of each hierarchy
	Dir  string // the directory's absolute path

	// lock is held by this process and by the processes in the namespaces. If it is free, the
	// sandbox is no longer in use.
	lock *os.File
}

// New creates and locks the directory of a new sandbox.
func (k Kind) New() (*Sandbox, error) {
	for range 10 {
		dir, err := os.MkdirTemp("", k.prefix())
		if err != nil {
			return nil, err
		}
		lock, err := tryLock(dir)
		if errors.Is(err, errLocked) || errors.Is(err, fs.ErrNotExist) {
			continue // another run's Sweep took the directory first
		}

		r := &Sandbox{Name: filepath.Base(dir), Dir: dir, lock: lock}
		if err == nil {
			// Processes that run as other users must traverse this directory to reach their files.
			err = os.Chmod(dir, 0o711)
		}
		if err != nil {
			return nil, errors.Join(err, r.Remove())
		}
		return r, nil
	}
	return nil, fmt.Errorf("no folder of our own in %s: others keep removing it", os.TempDir())
}

// Remove removes the cgroups and the directory. The sandbox's processes must have exited.
func (r *Sandbox) Remove() error {
	// The directory is removed last, because a later Sweep finds the sandbox by it.
	err := removeCgroups(r.Name)
	if err == nil {
		err = os.RemoveAll(r.Dir)
	}

	if r.lock != nil {
		err = errors.Join(err, r.lock.Close())
	}
	return err
}

var errLocked = errors.New("in use")

// tryLock locks a sandbox's directory, or returns errLocked. It does not block.
func tryLock(dir string) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		_ = f.Close()
		if errors.Is(err, unix.EWOULDBLOCK) {
			return nil, errLocked
		}
		return nil, fmt.Errorf("locking %s: %w", dir, err)
	}

	// The previous holder of the lock may have removed the directory in the meantime.
	ours, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	if there, err := os.Stat(f.Name()); err != nil || !os.SameFile(ours, there) {
		return nil, errors.Join(fs.ErrNotExist, f.Close())
	}
	return f, nil
}
