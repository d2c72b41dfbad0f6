// Package atomicfile replaces a file in one step, so that neither a reader nor a crash ever finds
// half of it. The new file has mode 0600 unless the caller names another, whatever mode the old
// file had.
package atomicfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

const (
	ownerOnly     fs.FileMode = 0o600
	partialSuffix             = ".partial"
)

// Write replaces the file at path with data. Several processes may do so at once.
func Write(path string, data []byte) error {
	draft, err := NewDraft(path, data, ownerOnly)
	if err != nil {
		return err
	}
	return draft.Commit()
}

// WriteExclusive is Write for a file that only one process writes at a time. Its temporary file has
// a fixed name, so the next call cleans up after a process that was killed.
func WriteExclusive(path string, data []byte) error {
	name := strings.TrimSuffix(path, filepath.Ext(path)) + partialSuffix
	f, err := os.OpenFile(name, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, ownerOnly)
	if err != nil {
		return err
	}

	draft, err := fill(f, path, data, ownerOnly)
	if err != nil {
		return err
	}
	return draft.Commit()
}

// CheckWritable returns an error if the directory of path cannot take a new file. It changes nothing.
func CheckWritable(path string) error {
	// Write one byte, because a full disk can still hold an empty file.
	draft, err := NewDraft(path, []byte("\n"), ownerOnly)
	if err != nil {
		return err
	}
	return draft.Discard()
}

// Draft is the new content of a file, which is on disk but has not replaced that file yet. The
// caller must end it with either Commit or Discard.
type Draft struct {
	temporary string
	path      string
}

// NewDraft writes data to a temporary file with the given mode, in the directory of path.
func NewDraft(path string, data []byte, mode fs.FileMode) (Draft, error) {
	dir := filepath.Dir(path)
	f, err := os.CreateTemp(dir, ".epx-*"+partialSuffix)
	if err != nil {
		// The random name in the PathError would mean nothing to the user.
		return Draft{}, fmt.Errorf("cannot create a file in %s: %w", dir, errors.Unwrap(err))
	}
	return fill(f, path, data, mode)
}

// fill writes data to f durably and closes it. It removes f if that fails.
func fill(f *os.File, path string, data []byte, mode fs.FileMode) (Draft, error) {
	draft := Draft{temporary: f.Name(), path: path}

	_, err := f.Write(data)
	if mode != ownerOnly { // Some file systems reject every change of a mode.
		err = errors.Join(err, f.Chmod(mode))
	}
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return Draft{}, errors.Join(err, draft.Discard())
	}
	return draft, nil
}

// Commit replaces the file with the draft. If that fails, it discards the draft.
func (d Draft) Commit() error {
	if err := os.Rename(d.temporary, d.path); err != nil {
		return errors.Join(err, d.Discard())
	}
	return nil
}

// Discard removes the draft, and leaves the file as it is.
func (d Draft) Discard() error { return os.Remove(d.temporary) }
