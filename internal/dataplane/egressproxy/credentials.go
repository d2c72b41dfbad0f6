package egressproxy

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
)

const (
	maxAuthFileBytes = 4096
	// authCheck is the minimum interval between two checks of the credentials file.
	authCheck = time.Second
	// authSettles is the age below which the credentials file is read again at every check. Such a
	// recent file may change again within one tick of the filesystem's clock and keep its size, so
	// that the change would not show.
	authSettles = 2 * time.Second
)

type credentials struct{ username, password string }

// fingerprint is the metadata of a file. A change in it shows that the file must be read again.
type fingerprint struct {
	modified time.Time
	inode    uint64
	mode     fs.FileMode
	size     int64
}

// credentialFile authorizes clients against a file, which it reloads when the file changes. If the
// new content is invalid, the old credentials stay active: a half-written file must neither open
// the proxy nor lock everybody out.
type credentialFile struct {
	path  string
	clock clock.PassiveClock
	log   logr.Logger

	mu      sync.Mutex
	current credentials
	checked time.Time
	seen    fingerprint
	// problem is the last error that was logged, so that each error is logged only once.
	problem string
}

// openCredentials reads the credentials file for the first time. Unlike on a reload, an invalid
// file is an error.
func openCredentials(path string, c clock.PassiveClock, log logr.Logger) (*credentialFile, error) {
	creds, seen, err := readCredentials(path)
	if err != nil {
		return nil, fmt.Errorf("--auth-file %q: %w", path, err)
	}
	f := &credentialFile{path: path, clock: c, log: log, current: creds, checked: c.Now()}
	f.settle(seen)
	return f, nil
}

// Authorize implements forwardproxy.AuthorizeFunc. At most once a second it checks the file for
// changes, and then blocks for as long as access to a local file takes.
func (f *credentialFile) Authorize(username, password string, ok bool) bool {
	want := f.refreshed()
	return forwardproxy.EqualCredentials(username, password, want.username, want.password) && ok
}

func (f *credentialFile) refreshed() credentials {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.clock.Since(f.checked) < authCheck {
		return f.current
	}

	f.checked = f.clock.Now()
	if info, err := os.Stat(f.path); err == nil && f.seen == fingerprintOf(info) {
		return f.current
	}

	creds, seen, err := readCredentials(f.path)
	if err != nil {
		if f.problem != err.Error() {
			f.problem = err.Error()
			f.log.Error(err, "the credentials file is invalid; the previous credentials remain active", "file", f.path)
		}
		f.settle(seen)
		return f.current
	}

	f.problem = ""
	f.settle(seen)
	if creds != f.current {
		f.current = creds
		f.log.Info("credentials replaced", "file", f.path)
	}
	return f.current
}

// settle remembers the fingerprint of the file that was read, unless the file is so recent that it
// may still change without changing its fingerprint.
func (f *credentialFile) settle(seen fingerprint) {
	if f.clock.Since(seen.modified) < authSettles {
		seen = fingerprint{}
	}
	f.seen = seen
}

func fingerprintOf(info fs.FileInfo) fingerprint {
	fp := fingerprint{modified: info.ModTime(), size: info.Size(), mode: info.Mode()}
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		fp.inode = st.Ino
	}
	return fp
}

// readCredentials reads and checks the credentials file. Its errors never include the file's
// content.
func readCredentials(path string) (credentials, fingerprint, error) {
	// O_NONBLOCK keeps the call from blocking if the path is a named pipe.
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return credentials{}, fingerprint{}, err
	}
	defer func() { _ = file.Close() }()

	info, err := file.Stat()
	if err != nil {
		return credentials{}, fingerprint{}, err
	}

	seen := fingerprintOf(info)
	if !info.Mode().IsRegular() {
		return credentials{}, seen, errors.New("not a regular file")
	}
	if mode := info.Mode().Perm(); mode&0o077 != 0 {
		return credentials{}, seen, fmt.Errorf("mode %04o gives other users access; change it to 0600", mode)
	}

	content, err := io.ReadAll(io.LimitReader(file, maxAuthFileBytes+1))
	if err != nil {
		return credentials{}, seen, err
	}
	if len(content) > maxAuthFileBytes {
		return credentials{}, seen, fmt.Errorf("longer than %d bytes", maxAuthFileBytes)
	}
	creds, err := parseCredentials(string(content))
	return creds, seen, err
}

func parseCredentials(content string) (credentials, error) {
	line := strings.TrimSuffix(content, "\n")
	if strings.ContainsFunc(line, func(r rune) bool { return r < 0x20 || r == 0x7f }) {
		return credentials{}, errors.New("must contain exactly one line username:password without control characters")
	}

	username, password, found := strings.Cut(line, ":")
	if !found || username == "" || password == "" {
		return credentials{}, errors.New("must contain exactly one line username:password, neither of them empty")
	}
	return credentials{username, password}, nil
}
