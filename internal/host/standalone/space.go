//go:build unix

package standalone

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

const (
	// runningSpace leaves room for the next file of etcd's log, which takes 61 MiB at once.
	runningSpace = 70 << 20
	// firstStartSpace also covers the two files that etcd starts with.
	firstStartSpace = 200 << 20
	// servingSpace is for epx serve, which runs no etcd and writes only its state and its log.
	servingSpace = 10 << 20
	leastInodes  = 100
)

// CheckSpace returns an error if the disk of d is too full for epx up to run reliably. A disk that
// cannot be examined passes.
func (d Dir) CheckSpace() error {
	if d.hasObjects() {
		return d.checkSpace("epx up", runningSpace)
	}
	return d.checkSpace("epx up", firstStartSpace)
}

// CheckSpaceToServe is CheckSpace for epx serve.
func (d Dir) CheckSpaceToServe() error { return d.checkSpace("epx serve", servingSpace) }

func (d Dir) checkSpace(command string, needed uint64) error {
	var disk unix.Statfs_t
	if unix.Statfs(string(d), &disk) != nil {
		return nil //nolint:nilerr // whatever is wrong with the directory shows when it is used
	}

	blocks := disk.Bavail
	if os.Geteuid() == 0 {
		blocks = disk.Bfree
	}

	if free := blocks * uint64(disk.Bsize); free < needed { //nolint:gosec // a block size is not negative
		return fmt.Errorf("the disk of %s has %d MiB of free space, and %s needs %d MiB; free some space",
			d, free>>20, command, needed>>20)
	}
	if disk.Files > 0 && disk.Ffree < leastInodes {
		return fmt.Errorf("the disk of %s has space for only %d more files, and %s needs %d; delete some files",
			d, disk.Ffree, command, leastInodes)
	}
	return nil
}
