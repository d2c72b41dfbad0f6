package standalone

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/instancelock"
)

// Errors about the supervisor of a data directory.
var (
	ErrRunning    = errors.New("is already running")
	ErrNotRunning = errors.New("is not running")
	ErrStarting   = errors.New("is still starting or is stopping")
)

// NotRunningError is ErrNotRunning with the command that would start the data directory.
type NotRunningError struct {
	Dir     Dir
	Command string
}

func (e *NotRunningError) Error() string {
	return fmt.Sprintf("%s %v in %s", e.Command, ErrNotRunning, e.Dir)
}
func (e *NotRunningError) Unwrap() error { return ErrNotRunning }

func (d Dir) starting() error { return fmt.Errorf("%s %w", d.Command(), ErrStarting) }

// Running describes a supervisor that has become ready.
type Running struct {
	PID int `json:"pid"`
	// API, Gateway and Console are URLs without credentials.
	API     string `json:"api"`
	Gateway string `json:"gateway"`
	Console string `json:"console"`
	// Metrics is their URL, and empty if they are not served. Public is nil unless other machines are.
	Metrics string  `json:"metrics,omitempty"`
	Public  *Public `json:"public,omitempty"`
	// Site is the URL of the demo's site, and empty without a demo.
	Site string `json:"site,omitempty"`
	// HTTPSSite is the URL of the same site with HTTPS.
	HTTPSSite string `json:"httpsSite,omitempty"`
	// RotatingVendor is the host and port of the demo's rotating vendor.
	RotatingVendor string `json:"rotatingVendor,omitempty"`
	// ReadsTokens says that the operator uses the principals of Dir.Tokens. It does not if epx up has
	// passed it another --token-file.
	ReadsTokens bool `json:"readsTokens,omitempty"`
	// Command is ServeCommand, or empty for epx up. Files are the absolute paths that epx serve was
	// given with -f.
	Command string   `json:"command,omitempty"`
	Files   []string `json:"files,omitempty"`
	// Token opens the API.
	Token string `json:"-"`

	// Flags has a digest of the values of each flag that was given or saved.
	Flags map[string]string `json:"-"`

	consoleKey []byte
}

// runningRecord is the form of the file. Running itself is printed, and a digest would let a reader
// test guesses of a password.
type runningRecord struct {
	Running
	FlagDigests map[string]string `json:"flags"`
}

// Serves reports whether this is epx serve, which has no Kubernetes API.
func (r *Running) Serves() bool { return r.Command == ServeCommand }

// lock makes this process the supervisor of d until unlock is called or the process ends.
func (d Dir) lock() (unlock func(), err error) {
	f, err := os.OpenFile(d.path(lockFile), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}

	unlock = func() { _ = f.Close() }
	if _, err = instancelock.TryTake(f); errors.Is(err, instancelock.ErrHeld) {
		err = fmt.Errorf("%s %w in %s", d.Command(), ErrRunning, d)
	}

	if err == nil {
		// Fixed widths overwrite the previous text in one write. The first line fills the 16 bytes
		// that supervisor reads.
		_, err = fmt.Fprintf(f, "%-15d\n%-31s\n", os.Getpid(), pidNamespace())
	}

	if err != nil {
		unlock()
		return nil, err
	}
	return unlock, nil
}

// supervisor returns the ID of the process that holds the lock. Errors: ErrNotRunning.
func (d Dir) supervisor() (pid int, err error) {
	notRunning := &NotRunningError{d, d.Command()}
	f, err := os.OpenFile(d.path(lockFile), os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, notRunning
	} else if err != nil {
		return 0, err
	}
	defer f.Close() //nolint:errcheck // only read

	if _, held, err := instancelock.Holder(f); err != nil {
		return 0, err
	} else if !held {
		return 0, notRunning
	}

	var text [16]byte
	n, _ := f.Read(text[:])
	if pid, err = strconv.Atoi(strings.TrimSpace(string(text[:n]))); err != nil || pid <= 0 {
		return 0, d.starting()
	}
	return pid, nil
}

// Running describes the supervisor of d. Errors: ErrNotRunning, ErrStarting.
func (d Dir) Running() (*Running, error) {
	pid, err := d.supervisor()
	if err != nil {
		return nil, err
	}

	var r runningRecord
	data, err := os.ReadFile(d.path(runningFile))
	if err != nil || json.Unmarshal(data, &r) != nil || r.PID != pid {
		return nil, d.starting()
	}

	s, err := d.load()
	r.Token, r.consoleKey = s.DiscoveryToken, s.consoleKey()
	r.Flags = r.FlagDigests
	return &r.Running, err
}

func (d Dir) signal(sig syscall.Signal) error {
	pid, err := d.supervisor()
	if err != nil {
		return err
	}

	data, err := os.ReadFile(d.path(lockFile))
	if err != nil {
		return err
	}

	// Through a shared volume, the ID would name an unrelated process.
	if words := strings.Fields(string(data)); len(words) > 1 && words[1] != pidNamespace() {
		return fmt.Errorf("the %s of %s runs in another container or outside of this one; run this command there",
			d.Command(), d)
	}
	return kill(pid, sig)
}

// pidNamespace names the namespace in which this process's ID is valid. It is empty if that is unknown.
func pidNamespace() string {
	name, _ := os.Readlink("/proc/self/ns/pid")
	return name
}

// SkipDrains makes deletions stop waiting for leases and connections, until the supervisor ends.
// Errors: ErrNotRunning.
func (d Dir) SkipDrains() error { return d.signal(skipDrainsSignal) }

// Stop ends the supervisor and blocks until it and its children have exited. Errors: ErrNotRunning.
func (d Dir) Stop(ctx context.Context) error {
	d.keepContainer()
	if err := d.signal(syscall.SIGTERM); err != nil {
		return err
	}
	return wait.PollUntilContextCancel(ctx, 20*time.Millisecond, true, func(context.Context) (bool, error) {
		_, err := d.supervisor()
		return errors.Is(err, ErrNotRunning), nil
	})
}
