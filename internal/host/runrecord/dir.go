package runrecord

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/statedir"
)

const dirName = "epx-runs"

// Dir is the absolute path of the directory with a user's records.
type Dir string

// DefaultDir returns epx-runs in the user's state directory.
func DefaultDir() (Dir, error) {
	path, err := statedir.Path(dirName)
	return Dir(path), err
}

// open opens d, unless another user could have put records into it.
func (d Dir) open() (*os.Root, error) {
	named, err := os.Lstat(string(d))
	if err != nil {
		return nil, err
	}
	if !named.IsDir() {
		return nil, fmt.Errorf("%s is a link or a file, and not a directory", d)
	}

	root, err := os.OpenRoot(string(d))
	if err != nil {
		return nil, err
	}

	// The path may lead elsewhere by now, so the check is of the directory that is open.
	opened, err := root.Stat(".")
	if err == nil && !isPrivate(opened, othersWrite) {
		err = fmt.Errorf("%s belongs to another user, or others can write to it", d)
	}
	if err != nil {
		_ = root.Close()
		return nil, err
	}
	return root, nil
}

// The permissions that a directory and a record must not have.
const (
	othersWrite  fs.FileMode = 0o022
	othersAccess fs.FileMode = 0o077
)

// missingParents returns the directories above d that do not exist, the innermost first.
func (d Dir) missingParents() (missing []string) {
	for path := filepath.Dir(string(d)); path != filepath.Dir(path); path = filepath.Dir(path) {
		if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		missing = append(missing, path)
	}
	return missing
}

// removeIfEmpty removes d, and then the given parents, as far as each is an empty directory.
func (d Dir) removeIfEmpty(parents []string) {
	for _, path := range append([]string{string(d)}, parents...) {
		if info, err := os.Lstat(path); err == nil && info.IsDir() {
			_ = os.Remove(path)
		}
	}
}
