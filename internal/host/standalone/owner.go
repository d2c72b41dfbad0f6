package standalone

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
)

// CheckOwner returns an error if d is another user's. Root could use it, but would leave files that
// its owner cannot open.
func (d Dir) CheckOwner() error {
	info, err := os.Stat(d.path(stateFile))
	if err != nil || ownerOf(info) == os.Geteuid() {
		return nil //nolint:nilerr // the next steps report a directory that cannot be read
	}
	return fmt.Errorf("%s belongs to the user %d; run the container as that user, or give the directory to the user %d with chown -R",
		d, ownerOf(info), os.Geteuid())
}

// withOwnerAdvice adds the remedy to an error that says that d is not accessible.
func (d Dir) withOwnerAdvice(err error) error {
	if !errors.Is(err, fs.ErrPermission) {
		return err
	}
	return fmt.Errorf("%w; epx runs as the user %d, who must own %s or be able to create it", err, os.Geteuid(), d)
}
