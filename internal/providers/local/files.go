package local

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// pollInterval is how often await checks its condition while waiting for another process.
const pollInterval = 10 * time.Millisecond

// lockDir takes a shared or exclusive flock on the state directory, and blocks until it has the
// lock or ctx ends. It also verifies that the configured path still leads to the directory that the
// provider opened.
func (p *Provider) lockDir(ctx context.Context, how int) (unlock func(), err error) {
	err = hostCall(ctx, "lock", func() (err error) {
		unlock, err = p.flock(ctx, how)
		return err
	})
	return unlock, err
}

func (p *Provider) flock(ctx context.Context, how int) (unlock func(), err error) {
	// Lock the directory itself, because a lock file would be left behind after the last instance
	// is deleted.
	f, err := p.folder.Open(".")
	if err != nil {
		return nil, fmt.Errorf("the state directory cannot be locked: %w", err)
	}

	got := func() bool {
		err = unix.Flock(int(f.Fd()), how|unix.LOCK_NB)
		return !errors.Is(err, unix.EWOULDBLOCK) && !errors.Is(err, unix.EINTR)
	}
	if !await(ctx, got) {
		err = ctx.Err()
	}

	if err != nil {
		_ = f.Close()
		return nil, fmt.Errorf("waiting for the state directory's lock: %w", err)
	}
	if err := p.inPlace(f); err != nil {
		_ = f.Close()
		return nil, err
	}
	return func() { _ = f.Close() }, nil
}

// inPlace verifies that the configured path still leads to the open directory f. In a different
// directory, such as the empty mount point of an unmounted volume, every instance would wrongly
// appear to be gone.
func (p *Provider) inPlace(f *os.File) error {
	held, err := f.Stat()
	if err != nil {
		return fmt.Errorf("the state directory cannot be read: %w", err)
	}

	found, err := os.Stat(p.dir)
	if err != nil {
		return fmt.Errorf("the state directory cannot be read: %w", err)
	}
	if !os.SameFile(held, found) {
		return errReplaced
	}
	return nil
}

// await polls done until it returns true or ctx ends, and reports whether done returned true. It
// calls done at least once, unless ctx has already ended.
func await(ctx context.Context, done func() bool) bool {
	if ctx.Err() != nil {
		return false
	}

	t := time.NewTicker(pollInterval)
	defer t.Stop()

	for !done() {
		select {
		case <-ctx.Done():
			return false
		case <-t.C:
		}
	}
	return true
}

// writeTemp writes data to a temporary file next to file, with mode 0600, syncs it and returns its
// name. On error it removes the temporary file.
func (p *Provider) writeTemp(file string, data []byte) (tmp string, err error) {
	tmp = file + tmpSuffix
	if err := p.removeFile(tmp); err != nil {
		return "", err
	}

	f, err := p.folder.OpenFile(tmp, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return "", err
	}

	_, err = f.Write(data)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		_ = p.folder.Remove(tmp)
		return "", err
	}
	return tmp, nil
}

// removeFile removes a file that may be absent.
func (p *Provider) removeFile(file string) error {
	if err := p.folder.Remove(file); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// sync calls fsync on the state directory, so that created, renamed and removed files survive a crash.
func (p *Provider) sync() error {
	f, err := p.folder.Open(".")
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// entries returns the names of the files in the state directory.
func (p *Provider) entries() (names []string, err error) {
	f, err := p.folder.Open(".")
	if err != nil {
		return nil, err
	}
	names, err = f.Readdirnames(-1)
	return names, errors.Join(err, f.Close())
}

// sweep removes leftover files: temporary files from a writer that crashed, and the credentials,
// certificates and logs of instances whose state file was removed. The caller must hold the
// exclusive lock on the state directory.
func (p *Provider) sweep() error {
	names, err := p.entries()
	if err != nil {
		return err
	}

	there := make(map[string]bool, len(names))
	for _, name := range names {
		there[name] = true
	}

	for _, name := range names {
		owner, _, _ := strings.Cut(name, ".")
		left := strings.HasSuffix(name, tmpSuffix) || !there[owner+recordSuffix]
		if !left || !instanceName.MatchString(owner) || !ours(strings.TrimPrefix(name, owner)) {
			continue
		}
		if err := p.removeFile(name); err != nil {
			return err
		}
	}
	return nil
}

// ours reports whether this package creates files with this suffix.
func ours(suffix string) bool {
	switch strings.TrimSuffix(suffix, tmpSuffix) {
	case recordSuffix, authSuffix, tlsSuffix, logSuffix:
		return true
	}
	return false
}

// readBounded reads at most limit+1 bytes from r. The extra byte lets the caller detect input that
// exceeds the limit.
func readBounded(r io.Reader, limit int64) ([]byte, error) {
	return io.ReadAll(io.LimitReader(r, limit+1))
}
