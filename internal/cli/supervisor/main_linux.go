package supervisor

import (
	"context"
	"encoding/gob"
	"errors"
	"flag"
	"os"
	"os/signal"
	"runtime"
	"strconv"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/child"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/catch"
)

const (
	// reviewInterval is how often the orphans are looked at once the command has ended. The system does
	// not announce an adoption.
	reviewInterval = 100 * time.Millisecond
	// searchInterval is how often a supervisor that does not catch looks for crawlers until then.
	searchInterval = time.Second
)

// Main is the supervisor. It takes the arguments that Spawn has given it, and returns its exit code.
func Main(args []string) int {
	flags := flag.NewFlagSet(Name, flag.ContinueOnError)
	socket, m := flags.Int("socket", -1, "set by epx run"), flags.Int("mode", 0, "set by epx run")
	if flags.Parse(args) != nil || *socket < 0 {
		return 2
	}

	unix.CloseOnExec(*socket)
	control := os.NewFile(uintptr(*socket), "epx")
	_ = os.WriteFile("/proc/self/comm", []byte(Name), 0) // Otherwise ps shows the name exe.
	if unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) != nil {
		return 1
	}

	p := &process{orders: gob.NewDecoder(control), reports: gob.NewEncoder(control)}
	p.activity = newActivity(func(note string) { p.send(report{Note: note}) })
	p.send(report{Ready: p.openCatcher(mode(*m))})

	var first order
	if p.orders.Decode(&first) == nil && p.start(first.Start) {
		p.serve()
	}
	return 0
}

// process is the supervisor as it sees itself.
type process struct {
	orders *gob.Decoder
	// catcher is nil unless it catches.
	catcher  *catch.Catcher
	command  *command
	activity *activity
	tree     *tree
	// signals has the signals that are meant for the command, and exits has SIGCHLD.
	signals, exits chan os.Signal

	// mu guards reports.
	mu      sync.Mutex
	reports *gob.Encoder
}

func (p *process) send(r report) {
	p.mu.Lock()
	defer p.mu.Unlock()
	_ = p.reports.Encode(r) // The reader of the orders notices the end of epx.
}

func (p *process) openCatcher(m mode) *readiness {
	if m == notCatching {
		return &readiness{}
	}

	// A death by SIGSYS is expected here, and needs no core dump.
	_ = unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0)
	defer unix.Prctl(unix.PR_SET_DUMPABLE, 1, 0, 0, 0) //nolint:errcheck // as above

	var err error
	if p.catcher, err = catch.Open(context.Background(), p.activity, m == catchingWithFewerCalls); err != nil {
		return &readiness{CannotCatch: err.Error()}
	}
	return &readiness{}
}

// start starts the command in the process group of epx, so that the terminal, pipelines and job
// control treat it as they would without epx.
func (p *process) start(c *command) bool {
	p.signals, p.exits = make(chan os.Signal, 8), make(chan os.Signal, 1)
	child.NotifyOfCommandSignals(p.signals)
	signal.Notify(p.exits, syscall.SIGCHLD)
	p.command = c
	p.tree = newTree(p.activity)

	fork := func() (err error) {
		inherited := &syscall.ProcAttr{Env: c.Variables, Files: []uintptr{0, 1, 2}}
		p.tree.command, err = syscall.ForkExec(c.Path, c.Args, inherited) //nolint:gosec // the user's own command
		return err
	}

	// No note may come before this report.
	p.mu.Lock()
	defer p.mu.Unlock()
	var err error
	if p.catcher != nil {
		err = p.catcher.Start(c.Routes, fork)
	} else {
		for _, port := range c.Routes.GatewayPorts() {
			catch.AnnouncePort(port)
		}
		runtime.LockOSThread() // The command may ask for a signal at the end of the thread that has started it.
		err = fork()
	}

	detach()
	errno, _ := errors.AsType[syscall.Errno](err)
	_ = p.reports.Encode(report{Started: &started{PID: p.tree.command, Errno: errno}}) // as in send
	return err == nil
}

// detach gives up what this process has inherited for the command. A pipeline would wait for the
// streams, flock for its descriptor, and SIGKILL to the process group would leave daemons unserved.
// If a step fails, the run still works.
func detach() {
	_, _ = unix.Setsid()
	_ = os.Chdir("/")

	null, _ := unix.Open(os.DevNull, unix.O_RDWR|unix.O_CLOEXEC, 0)
	entries, _ := os.ReadDir("/proc/self/fd")
	for _, entry := range entries {
		fd, _ := strconv.Atoi(entry.Name())
		switch flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0); {
		case fd <= unix.Stderr:
			_ = unix.Dup3(null, fd, 0)
		case err == nil && flags&unix.FD_CLOEXEC == 0:
			_ = unix.Close(fd)
		}
	}
}

// serve returns once no process needs the supervisor any more.
func (p *process) serve() {
	end := p.followRun()
	if p.catcher != nil {
		p.catcher.EndRun()
	}

	end.Result = p.activity.result()
	end.Stays = p.catcher != nil && p.tree.reap()
	p.send(report{Ended: &end})
	for end.Stays && p.tree.reap() {
		<-p.exits
	}
}

// followRun returns once the command and its crawlers have ended.
func (p *process) followRun() ended {
	orders := make(chan order)
	go func() {
		defer close(orders)
		for {
			var o order
			if p.orders.Decode(&o) != nil {
				return
			}
			orders <- o
		}
	}()

	var tick <-chan time.Time
	if p.catcher == nil {
		tick = time.Tick(searchInterval)
	}
	var reported *left
	for {
		select {
		case s := <-p.signals:
			p.tree.noteOwnSignal(s)
		case <-p.exits:
		case <-tick:
			p.searchCrawlers()
		case o, isAlive := <-orders:
			if isAlive {
				p.tree.signal(o.Signal, o.HasReachedGroup)
			} else {
				orders = nil
				p.abandon()
			}
		}

		hasChildren := p.tree.reap()
		if p.tree.command != 0 {
			continue
		}
		if !hasChildren {
			return ended{Code: p.tree.code}
		}

		if reported == nil {
			tick = time.Tick(reviewInterval)
			p.searchCrawlers()
		}
		now, isOver := p.tree.review()
		if isOver {
			return ended{Code: p.tree.code}
		}
		if reported == nil || !now.equals(reported) {
			reported = now
			p.send(report{Left: now})
		}
	}
}

func (p *process) searchCrawlers() {
	switch {
	case p.catcher != nil:
	case catch.IsCaught():
		p.activity.askOuterRun()
	default:
		p.activity.search(p.command.Routes.GatewayPorts())
	}
}

// abandon stops the run after epx was killed, because each of its remaining requests would fail.
func (p *process) abandon() {
	if p.catcher != nil {
		p.catcher.EndRun()
	}
	if !p.tree.isStopping || time.Since(p.tree.stopped) > p.command.Patience {
		p.tree.signal(syscall.SIGTERM, false)
	}
}
