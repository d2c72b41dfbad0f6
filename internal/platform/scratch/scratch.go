//go:build unix

// Package scratch gives a process its own directory for temporary files. If a process is killed,
// the next process removes the files that it left, which may contain secrets. That is needed
// because a Pod's temporary directory outlives the container.
package scratch

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

const (
	prefix = "egress-proxies-operator-"
	// lockName is the name of the lock file in each directory. The owning process holds the lock
	// for as long as it lives, and loses it however it ends.
	lockName = "lock"
)

// Folder is the temporary directory of one process.
type Folder struct {
	Path string
	lock *os.File
}

// New creates a directory below parent that only its owner can read, and removes the directories of
// processes that have ended. It does not block.
func New(parent string) (*Folder, error) {
	path, err := os.MkdirTemp(parent, prefix)
	if err != nil {
		return nil, fmt.Errorf("creating a temporary directory: %w", err)
	}

	// The file gets its name only once it is locked, or another process could take it for abandoned.
	unnamed := filepath.Join(path, lockName+".new")
	lock, err := take(unnamed, os.O_CREATE)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("locking %s: %w", path, err), os.RemoveAll(path))
	}
	f := &Folder{path, lock}
	if err := os.Rename(unnamed, filepath.Join(path, lockName)); err != nil {
		return nil, errors.Join(fmt.Errorf("locking %s: %w", path, err), f.Close())
	}
	return f, sweep(parent)
}

// Close removes the directory and everything in it.
func (f *Folder) Close() error {
	// Release the lock last, so that no other process removes the directory at the same time.
	return errors.Join(os.RemoveAll(f.Path), f.lock.Close())
}

// take locks the file at path, without waiting.
func take(path string, flag int) (*os.File, error) {
	lock, err := os.OpenFile(path, os.O_RDWR|syscall.O_NOFOLLOW|flag, 0o600)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return lock, nil
}

// sweep removes the directories whose lock no process holds. It keeps a directory without a lock
// file, which is either being created right now, or was abandoned at that moment and holds no data.
func sweep(parent string) error {
	all, err := filepath.Glob(filepath.Join(parent, prefix+"*"))
	if err != nil {
		return err
	}

	for _, path := range all {
		lock, err := take(filepath.Join(path, lockName), 0)
		if err != nil {
			continue // The directory is in use, or this process may not read it.
		}
		err = errors.Join(os.RemoveAll(path), lock.Close())
		if err != nil {
			return fmt.Errorf("removing temporary files left by an earlier process: %w", err)
		}
	}
	return nil
}
