package supervisor

import (
	"encoding/gob"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/child"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/catch"
)

// noticeDelay is how long crawlers outlive the command before the user is told. A signal to the
// process group ends a shell at once, and is passed on only after child.RepeatWindow.
const noticeDelay = time.Second

// Supervisor is how epx uses a supervisor. Close must be called.
type Supervisor struct {
	// CannotCatch says why it does not catch although it was asked to, or is nil.
	CannotCatch error

	control io.Closer
	reports *gob.Decoder
	// reap blocks until the supervisor has ended, and returns its exit code.
	reap func() int

	o   Options
	pid int
	// result and stays are set by Wait.
	result Result
	stays  bool
	// stopped has a value once the run has been told to stop.
	stopped chan struct{}

	// mu guards orders.
	mu     sync.Mutex
	orders *gob.Encoder
}

// Options describe a run.
type Options struct {
	Routes catch.Routes
	// Patience is how long crawlers may outlive the command, and how long they then have to stop.
	Patience time.Duration
	// Say prints a line, which can have names that a process or a site has chosen.
	Say func(string)
	// Stopping is called when the patience has ended, before the crawlers get their signal.
	Stopping func()
}

// Starter returns a function that starts the one command, with the variables of this process.
func (s *Supervisor) Starter(o Options) child.StartFunc {
	return func(path string, args []string) (child.Command, error) {
		s.o, s.stopped = o, make(chan struct{}, 1)
		s.send(order{Start: &command{
			Path: path, Args: append([]string{path}, args[1:]...), Variables: os.Environ(),
			Routes: o.Routes, Patience: o.Patience,
		}})

		var r report
		switch {
		case s.reports.Decode(&r) != nil: // A signal to the process group has ended it.
			return nil, exit.Silent(s.reap())
		case r.Started.Errno != 0:
			return nil, r.Started.Errno
		}
		s.pid = r.Started.PID
		return s, nil
	}
}

func (s *Supervisor) send(o order) {
	s.mu.Lock()
	defer s.mu.Unlock()
	_ = s.orders.Encode(o) // The reader of the reports notices the supervisor's end.
}

// Signal implements child.Command. SIGINT and SIGTERM also stop the crawlers that the command leaves
// behind, and SIGKILL kills all crawlers.
func (s *Supervisor) Signal(signal os.Signal, hasReachedGroup bool) {
	number, _ := signal.(syscall.Signal)
	if isStop(number) {
		select {
		case s.stopped <- struct{}{}:
		default:
		}
	}
	s.send(order{Signal: number, HasReachedGroup: hasReachedGroup})
}

func isStop(s syscall.Signal) bool { return s == syscall.SIGINT || s == syscall.SIGTERM }

// Wait implements child.Command. It also waits for the crawlers that outlive the command, and stops
// them when its patience has ended.
func (s *Supervisor) Wait() (int, error) {
	reports := make(chan report)
	go s.read(reports)

	var (
		// remaining is nil until the command has ended.
		remaining  *left
		isStopping bool
		// notice and deadline are nil unless they are pending.
		notice, deadline <-chan time.Time
		wasTold          bool
	)
	for {
		select {
		case r, isAlive := <-reports:
			switch {
			case !isAlive:
				return s.giveUp(remaining == nil), nil
			case r.Ended != nil:
				r.Ended.Result.CutShort = s.result.CutShort
				s.result, s.stays = r.Ended.Result, r.Ended.Stays
				return r.Ended.Code, nil
			case r.Left == nil:
				s.o.Say(r.Note)
				continue
			case remaining == nil:
				deadline = time.After(s.o.Patience)
			}
			remaining = r.Left
			if notice == nil {
				notice = time.After(noticeDelay)
			}

		case <-notice:
			notice = nil
			if !wasTold && !isStopping && len(remaining.Crawlers) > 0 {
				wasTold = true
				s.o.Say(fmt.Sprintf("the command has ended, but has left %s in the background; waiting for up to %s, "+
					"so end the script with wait if its crawl takes longer", Describe(remaining.Crawlers), s.o.Patience))
			}

		case <-s.stopped:
			if !isStopping && remaining != nil {
				deadline = time.After(s.o.Patience)
			}
			isStopping = true

		case <-deadline:
			if isStopping {
				s.result.CutShort = fmt.Sprintf("%s did not end within %s of the signal, and was killed",
					Describe(remaining.Crawlers), s.o.Patience)
				s.Signal(os.Kill, false)
				continue
			}
			s.result.CutShort = fmt.Sprintf("%s was still running %s after the command had ended, and was stopped",
				Describe(remaining.Crawlers), s.o.Patience)
			s.o.Stopping()
			s.Signal(syscall.SIGTERM, false)
		}
	}
}

// read closes reports if the supervisor has died.
func (s *Supervisor) read(reports chan<- report) {
	for {
		var r report
		if s.reports.Decode(&r) != nil {
			close(reports)
			return
		}
		if reports <- r; r.Ended != nil {
			return
		}
	}
}

// giveUp ends a run whose supervisor was killed, and returns its exit code.
func (s *Supervisor) giveUp(isCommandRunning bool) int {
	s.result.CutShort = "the process " + Name + " was killed, without which the command cannot connect"
	if isCommandRunning {
		terminateTree(s.pid)
	}
	s.stays = true // The command can still have the streams, for which reap would wait.
	return exit.BySignal + int(syscall.SIGKILL)
}

// Result must be called after Wait.
func (s *Supervisor) Result() Result { return s.result }

// Close lets the supervisor end, and waits for that unless it stays for a daemon. It may be
// called again.
func (s *Supervisor) Close() {
	_ = s.control.Close() // Nothing is buffered.
	if s.stays {
		go s.reap()
	} else {
		s.reap()
	}
}

// Describe names the first processes.
func Describe(processes []Process) string {
	if len(processes) == 0 {
		return "a process"
	}

	const most = 3
	var names []string
	for _, p := range processes[:min(len(processes), most)] {
		names = append(names, fmt.Sprintf("%s (process %d)", p.Name, p.PID))
	}
	if len(processes) > most {
		names = append(names, "others")
	}
	return strings.Join(names, " and ")
}

// DescribeHidden says what Result.Hidden means, and what to do about it.
func DescribeHidden(hidden []Process) string {
	return "the connections of " + Describe(hidden) + " are not caught, because the system does not let epx see them, " +
		"so sites see this host's address unless it obeys the proxy variables; " +
		"give epx CAP_SYS_PTRACE, as with docker run --cap-add SYS_PTRACE, or start epx as the user of that process"
}
