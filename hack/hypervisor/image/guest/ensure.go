package guest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Ensure returns the path of the guest disk image. If the user's cache has no image of the current
// recipe, Ensure builds one, which needs root and the network, and takes about two minutes on two
// cores. It writes progress messages to progress, and blocks until the file exists. Several
// processes may call it at the same time, and only one of them builds.
func Ensure(ctx context.Context, mirror string, progress io.Writer) (string, error) {
	file, err := Path()
	if err != nil || exists(file) {
		return file, err
	}

	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return "", err
	}

	unlock, err := lock(file + ".lock")
	if err != nil {
		return "", err
	}
	defer unlock()
	if exists(file) { // another process has built it meanwhile
		return file, nil
	}
	if err := ctx.Err(); err != nil { // waiting for the lock may have taken minutes
		return "", err
	}

	unix.Umask(0o022) // apt and guests read as users other than root
	// Remove what a killed run has left behind. The lock ensures that no other process uses it.
	work := file + ".partial"
	if err := errors.Join(os.RemoveAll(work), os.Mkdir(work, 0o755)); err != nil {
		return "", err
	}

	image, err := build(ctx, mirror, work, progress)
	if err == nil {
		err = os.Rename(image, file)
	}
	return file, errors.Join(err, os.RemoveAll(work))
}

// Path returns the image's path in the cache, whether or not the file exists.
func Path() (string, error) {
	root, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("finding the user's cache folder: %w", err)
	}
	recipe, err := Recipe()
	return filepath.Join(root, "egress-proxies-operator", "guest-"+recipe+".qcow2"), err
}

func exists(file string) bool {
	info, err := os.Stat(file)
	return err == nil && info.Mode().IsRegular()
}

// lock takes an exclusive lock on path. It waits without a timeout, because the holder may be
// building the image.
func lock(path string) (unlock func(), err error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX); err != nil {
		return nil, errors.Join(fmt.Errorf("locking %s: %w", path, err), f.Close())
	}
	return func() { _ = f.Close() }, nil
}
