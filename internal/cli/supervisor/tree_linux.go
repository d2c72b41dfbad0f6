package supervisor

import (
	"errors"
	"os"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/child"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/proctree"
)

// sameSignalTime is the time within which epx reports a signal that the supervisor has got too.
// It is far above child.RepeatWindow, because a machine that shuts down is busy.
const sameSignalTime = 30 * time.Second

// tree reaps and signals the processes of the run. One goroutine does both, so the process ID of a
// child is never reused before its signal.
type tree struct {
	activity *activity
	// group and session are those of epx.
	group, session int
	// command is the command's process ID, or 0 once it has ended with code.
	command, code int
	// ownSignals says when the supervisor itself has last got each signal.
	ownSignals map[os.Signal]time.Time

	isStopping, isKilled bool
	// stopped is the time of the last signal that stops the run.
	stopped time.Time
	// signaled and hadHandlingParent are as in orphan.
	signaled, hadHandlingParent map[proctree.ID]bool
}

// newTree must be called before the supervisor leaves the session of epx.
func newTree(a *activity) *tree {
	session, _ := unix.Getsid(0) // It cannot fail for this process.
	return &tree{
		activity: a, group: unix.Getpgrp(), session: session, ownSignals: map[os.Signal]time.Time{},
		signaled: map[proctree.ID]bool{}, hadHandlingParent: map[proctree.ID]bool{},
	}
}

// reap collects the children that have ended, and reports whether others remain.
func (t *tree) reap() bool {
	for {
		var status syscall.WaitStatus
		switch pid, err := syscall.Wait4(-1, &status, syscall.WNOHANG, nil); {
		case errors.Is(err, syscall.EINTR):
		case err != nil, pid == 0:
			return err == nil
		case pid == t.command:
			t.command, t.code = 0, child.ExitCode(status)
		}
	}
}

func (t *tree) noteOwnSignal(s os.Signal) { t.ownSignals[s] = time.Now() }

// signal is as Supervisor.Signal.
func (t *tree) signal(s syscall.Signal, hasReachedGroup bool) {
	// The supervisor is outside the group, so a sender that has reached both has signaled every
	// process, as systemd does.
	hasReachedAll := hasReachedGroup && time.Since(t.ownSignals[s]) < sameSignalTime
	hasReached := func(p proctree.Process) bool { return hasReachedAll || hasReachedGroup && p.Group == t.group }

	all := proctree.ReadAll()
	for _, p := range all.Below(os.Getpid()) {
		if isStop(s) {
			t.noteStop(s, p, all[p.PID], hasReached(p))
		}
		if s == syscall.SIGKILL && t.activity.isCrawler(p) {
			_ = unix.Kill(p.PID, s) // It may just have ended.
		}
	}

	if p, _ := proctree.Read(t.command); t.command != 0 && !hasReached(p) {
		_ = unix.Kill(t.command, s) // It may have become another user's.
	}
	t.isKilled = t.isKilled || s == syscall.SIGKILL
	if isStop(s) {
		t.isStopping, t.stopped = true, time.Now()
	}
}

// noteStop records what a signal that stops the run means for a process and its children.
func (t *tree) noteStop(s syscall.Signal, p proctree.Process, children []proctree.Process, hasReached bool) {
	// A shell starts its background jobs with SIGINT ignored.
	if hasReached && !p.Ignored.Has(s) {
		t.signaled[p.ID] = true
	}
	if p.Handled.Has(s) || p.Handled.Has(syscall.SIGTERM) {
		for _, c := range children {
			t.hadHandlingParent[c.ID] = true
		}
	}
}

// review treats each orphan, and returns the crawlers among them. isOver says that none is awaited.
func (t *tree) review() (_ *left, isOver bool) {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &now) // Every kernel that Go supports has this clock.

	all, remaining, isOver := proctree.ReadAll(), &left{}, true
	for _, p := range all[os.Getpid()] {
		o := orphan{
			isCrawler: t.activity.isCrawler(p), age: time.Duration(now.Nano()) - p.Started, isDaemon: p.Session != t.session,
			wasSignaled: t.signaled[p.ID], hadHandlingParent: t.hadHandlingParent[p.ID],
		}
		switch treat(o, t.isStopping, time.Since(t.stopped)) {
		case leaveAlone:
			continue
		case signalAndAwait:
			t.signaled[p.ID] = true
			_ = unix.Kill(p.PID, syscall.SIGTERM) // It may have become another user's.
		case await:
		}

		isOver = false
		if o.isCrawler && len(remaining.Crawlers) < maxListed {
			remaining.Crawlers = append(remaining.Crawlers, Process{Name: p.Name, PID: p.PID})
		}
	}
	return remaining, isOver || t.isKilled
}

func (l *left) equals(other *left) bool { return slices.Equal(l.Crawlers, other.Crawlers) }
