package supervisor

import (
	"encoding/gob"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/child"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/proctree"
)

// mode says how much a supervisor does. A seccomp filter of the system can kill it for a call that it
// tries, and the next one then does less.
type mode int

const (
	catching mode = iota
	catchingWithFewerCalls
	notCatching
)

// errKilledForCall says that the supervisor has died before it was ready.
var errKilledForCall = errors.New("the system forbids the calls that this needs, as SystemCallFilter in systemd does")

// Spawn returns a Supervisor that is ready to start a command with these streams. Its error says why
// the system allows none, or is an exit.Silent if a signal to the process group has ended it.
func Spawn(streams output.Streams, catches bool) (*Supervisor, error) {
	if self, _ := os.Readlink("/proc/self"); self != strconv.Itoa(os.Getpid()) {
		return nil, errors.New("/proc is missing, or is that of another PID namespace")
	}
	if !catches {
		return spawn(streams, notCatching)
	}

	for _, m := range []mode{catching, catchingWithFewerCalls} {
		if s, err := spawn(streams, m); !errors.Is(err, errKilledForCall) {
			return s, err
		}
	}
	s, err := spawn(streams, notCatching)
	if err == nil {
		s.CannotCatch = errKilledForCall
	}
	return s, err
}

func spawn(streams output.Streams, m mode) (*Supervisor, error) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("the supervisor gets no socket: %w", err)
	}
	control := os.NewFile(uintptr(pair[0]), "supervisor")

	// ExtraFiles would replace the descriptor 3, which the command may be meant to inherit.
	_, err = unix.FcntlInt(uintptr(pair[1]), unix.F_SETFD, 0)
	cmd := &exec.Cmd{
		Path: "/proc/self/exe", Args: []string{Name, fmt.Sprint("-socket=", pair[1]), fmt.Sprint("-mode=", m)},
		Env: []string{}, Stdin: streams.In, Stdout: streams.Out, Stderr: streams.Notes,
	}
	if err = errors.Join(err, cmd.Start(), unix.Close(pair[1])); err != nil {
		return nil, errors.Join(fmt.Errorf("the supervisor does not start: %w", err), control.Close())
	}

	s := &Supervisor{
		control: control, orders: gob.NewEncoder(control), reports: gob.NewDecoder(control),
		reap: sync.OnceValue(func() int {
			_ = cmd.Wait() // The status says more.
			status, _ := cmd.ProcessState.Sys().(syscall.WaitStatus)
			return child.ExitCode(status)
		}),
	}
	var first report
	if s.reports.Decode(&first) != nil {
		_ = control.Close()
		switch code := s.reap(); syscall.Signal(code - exit.BySignal) {
		case syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP:
			return nil, exit.Silent(code)
		default:
			return nil, errKilledForCall
		}
	}
	if first.Ready.CannotCatch != "" {
		s.CannotCatch = errors.New(first.Ready.CannotCatch)
	}
	return s, nil
}

// terminateTree sends SIGTERM to a process and all its descendants, because only the supervisor has
// known which of them crawl.
func terminateTree(pid int) {
	descendants := proctree.ReadAll().Below(pid)
	_ = unix.Kill(pid, unix.SIGTERM) // Each may just have ended.
	for _, p := range descendants {
		_ = unix.Kill(p.PID, unix.SIGTERM)
	}
}
