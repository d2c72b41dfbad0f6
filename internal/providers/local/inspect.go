package local

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

const (
	// leastRoom (bytes) and leastFiles (inodes) are the minimum that the file system must have free
	// for a new instance. That covers the state file, the credentials, a temporary copy of each,
	// and the start of a log.
	leastRoom  = 1 << 20
	leastFiles = 16
	// examined is how many free pool addresses a health check tests. The check goes beyond that
	// only until it finds a usable address.
	examined = 256
)

// inspect checks the binary, the state directory and the address pool. It adds facts to details and
// returns the first problem.
func (p *Provider) inspect(ctx context.Context, details map[string]string) error {
	if err := executable(p.config.Binary); err != nil {
		return err
	}
	taken, err := p.inspectFolder(ctx, details)
	if err != nil {
		return err
	}
	return p.inspectPool(ctx, taken, details)
}

// executable returns an error if this process cannot execute the file at path.
func executable(path string) error {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return &checkError{CheckBinaryMissing, fmt.Errorf("binary: %w", err)}
	case err == nil && !info.Mode().IsRegular():
		err = fmt.Errorf("%s is not a file", path)
	case err == nil:
		// Ask the kernel instead of checking the mode bits, because the file system may be mounted
		// noexec.
		if err = unix.Faccessat(unix.AT_FDCWD, path, unix.X_OK, unix.AT_EACCESS); err != nil {
			err = fmt.Errorf("%s: %w", path, err)
		}
	}

	if err != nil {
		return &checkError{CheckBinaryNotExecutable, fmt.Errorf("binary: %w", err)}
	}
	return nil
}

// inspectFolder checks that the state directory is writable and has free space, and returns the
// state files in it. Like Get, it holds the shared directory lock only briefly.
func (p *Provider) inspectFolder(ctx context.Context, details map[string]string) ([]record, error) {
	unlock, err := p.lockDir(ctx, unix.LOCK_SH)
	if err != nil {
		return nil, err
	}
	defer unlock()

	f, err := p.folder.Open(".")
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // nothing is written through f

	fd := int(f.Fd())
	switch err := unix.Faccessat(fd, ".", unix.W_OK|unix.X_OK, unix.AT_EACCESS); {
	case errors.Is(err, unix.EROFS):
		return nil, &checkError{CheckStateDirReadOnly, fmt.Errorf("the state directory cannot be written to: %w", err)}
	case err != nil:
		return nil, fmt.Errorf("the state directory cannot be written to: %w", err)
	}

	if err := p.inspectRoom(fd, details); err != nil {
		return nil, err
	}
	return p.all()
}

// inspectRoom checks that the state directory's file system has enough free space and inodes.
func (p *Provider) inspectRoom(fd int, details map[string]string) error {
	var st unix.Statfs_t
	if err := unix.Fstatfs(fd, &st); err != nil {
		return fmt.Errorf("the state directory's file system cannot be read: %w", err)
	}

	blocks := uint64(st.Bavail) //nolint:unconvert // the field's type depends on the operating system
	if os.Geteuid() == 0 {
		blocks = uint64(st.Bfree) //nolint:unconvert // the field's type depends on the operating system
	}

	free := blocks * uint64(st.Bsize) //nolint:gosec // a block size is never negative
	details["stateDirFreeMiB"] = strconv.FormatUint(free>>20, 10)
	switch {
	case free < leastRoom:
		return &checkError{CheckStateDirFull, errors.New("the state directory's file system has less than 1 MiB left")}
	case st.Files > 0 && uint64(st.Ffree) < leastFiles: //nolint:unconvert // the field's type depends on the operating system
		return &checkError{
			CheckStateDirFull,
			fmt.Errorf("the state directory's file system has fewer than %d free inodes", leastFiles),
		}
	}
	return nil
}

// inspectPool adds the numbers of total and free slots to details, and fails if the host lacks the
// addresses of every free slot. A pool without free slots is not an error.
func (p *Provider) inspectPool(ctx context.Context, taken []record, details map[string]string) error {
	exits := make(map[netip.Addr]struct{}, len(taken))
	for _, r := range taken {
		exits[r.Exit] = struct{}{}
	}

	total, left, missing := 0, 0, 0
	found := false
	var why error
	for _, r := range p.pool {
		for s := range r.slots() {
			if total == maxPoolAddresses {
				break
			}

			total++
			if _, ok := exits[s.exit]; ok {
				continue
			}

			left++
			if (found && left > examined) || missing >= maxUnusable {
				continue
			}

			switch err := present(ctx, s); {
			case ctx.Err() != nil:
				return ctx.Err()
			case err == nil:
				found = true
			default:
				if missing++; why == nil {
					why = err
				}
			}
		}
	}

	details["slots"], details["slotsFree"] = strconv.Itoa(total), strconv.Itoa(left)
	if missing > 0 {
		details["slotsMissing"] = strconv.Itoa(missing)
	}

	if left > 0 && !found {
		return &checkError{
			CheckAddressMissing,
			fmt.Errorf("this host lacks the addresses of every free slot in the pool; first error: %w", why),
		}
	}
	return nil
}

// present returns an error unless this host has both addresses of s. It binds UDP sockets to find
// out, so that it never occupies a TCP port that a proxy might need.
func present(ctx context.Context, s slot) error {
	for _, a := range []netip.Addr{s.listen, s.exit} {
		var c net.ListenConfig
		l, err := c.ListenPacket(ctx, "udp", netip.AddrPortFrom(a, 0).String())
		if err != nil {
			return err
		}
		if err := l.Close(); err != nil {
			return err
		}
		if s.exit == s.listen {
			break
		}
	}
	return nil
}
