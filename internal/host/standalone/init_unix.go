//go:build unix

package standalone

import (
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/reaper"
)

// Init is the first process of a container. It runs this program again with args, passes signals on
// to it, reaps orphans such as the local proxies of a restarted operator, and returns the exit
// code. The supervisor cannot reap them itself, because that would also take the exit statuses of
// its own children.
func Init(dir Dir, args []string) (code int, err error) {
	self, err := os.Executable()
	if err != nil {
		return 0, err
	}

	signals := make(chan os.Signal, 2)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP)
	runtime.LockOSThread() // The child ends with this thread.
	child, err := os.StartProcess(self, append([]string{self}, args...), &os.ProcAttr{
		Files: []*os.File{nil, os.Stdout, os.Stderr}, Sys: childAttributes(),
	})
	if err != nil {
		return 0, err
	}

	done := make(chan struct{})
	go func() {
		defer close(done)
		for s := range signals {
			if child.Signal(s) != nil {
				return
			}
		}
	}()

	if code, err = reaper.Until(child.Pid); err != nil {
		return 0, err
	}

	select {
	case <-done:
	case <-dir.containerReleased():
	}
	return code, nil
}

// keepContainer makes Init wait until this process has ended. The end of Init kills everything in the
// container, and would interrupt epx down --destroy before it has looked for remaining instances.
func (d Dir) keepContainer() {
	if fd, err := syscall.Open(d.path(socketDir), syscall.O_RDONLY|syscall.O_CLOEXEC, 0); err == nil {
		_ = syscall.Flock(fd, syscall.LOCK_SH|syscall.LOCK_NB) // The descriptor stays open.
	}
}

// containerReleased returns a channel that is closed when every caller of keepContainer has ended.
func (d Dir) containerReleased() <-chan struct{} {
	released := make(chan struct{})
	go func() {
		defer close(released)
		if f, err := os.Open(d.path(socketDir)); err == nil {
			_ = syscall.Flock(int(f.Fd()), syscall.LOCK_EX)
			_ = f.Close()
		}
	}()
	return released
}
