package standalone

import (
	"context"
	"fmt"
	"io"
	"os/exec"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/backoff"
)

const (
	firstRestartDelay = 200 * time.Millisecond
	lastRestartDelay  = 10 * time.Second
	// startTimeout bounds the start of one program. It is generous, because a large store or a slow
	// disk can need it.
	startTimeout = 3 * time.Minute
)

// program describes a child of the supervisor.
type program struct {
	name, path, dir string
	args, env       []string
	// grace is the time between SIGTERM and SIGKILL.
	grace time.Duration
	// ready returns nil once the program serves.
	ready func(context.Context) error
	// beforeRestart, unless it is nil, removes what the program has left behind.
	beforeRestart func()
}

// child keeps a program running.
type child struct {
	program
	log *logFile
	// serving is set once the program has been ready. An exit before that is a failed start, and is
	// not repeated.
	serving atomic.Bool
	cancel  context.CancelFunc
	done    chan struct{}
	err     error // of the last exit, set before done is closed
}

// startChild starts p and blocks until it is ready. From then on it restarts p whenever it exits,
// and writes that to notes.
func startChild(ctx context.Context, p program, logs string, notes io.Writer) (*child, error) {
	log, err := openLog(logs, p.name)
	if err != nil {
		return nil, err
	}

	life, cancel := context.WithCancel(context.WithoutCancel(ctx))
	c := &child{program: p, log: log, cancel: cancel, done: make(chan struct{})}
	go c.supervise(life, notes)
	if err := c.awaitReady(ctx); err != nil {
		c.stop()
		return nil, err
	}
	return c, nil
}

func (c *child) awaitReady(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()

	tick := time.NewTicker(25 * time.Millisecond)
	defer tick.Stop()

	for {
		try, cancel := context.WithTimeout(limited, 5*time.Second)
		err := c.ready(try)
		cancel()
		if err == nil {
			c.serving.Store(true)
		}

		select {
		case <-c.done:
			return fmt.Errorf("%s did not start (%w). The end of %s:\n%s", c.name, c.err, c.log.path, c.log.tail())
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}

		if err == nil {
			return nil
		}
		if ctx.Err() == nil && limited.Err() != nil {
			return fmt.Errorf("%s was not ready within %s (%w). The end of %s:\n%s",
				c.name, startTimeout, err, c.log.path, c.log.tail())
		}
	}
}

func (c *child) supervise(ctx context.Context, notes io.Writer) {
	defer close(c.done)
	// Linux sends the parent-death signal when the thread that started the child ends, so that
	// thread must live as long.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	restarts := backoff.Doubling{First: firstRestartDelay, Limit: lastRestartDelay}
	for delay := firstRestartDelay; ; delay = restarts.Next(delay) {
		started := time.Now()
		if c.err = c.run(ctx); ctx.Err() != nil || !c.serving.Load() {
			return
		}
		if time.Since(started) > time.Minute {
			delay = firstRestartDelay
		}

		fmt.Fprintf(notes, "%s %s stopped (%v) and restarts in %s. Its log is %s.\n",
			time.Now().Format(time.RFC3339), c.name, c.err, delay, c.log.path)
		select {
		case <-ctx.Done():
			return
		case <-time.After(delay):
		}

		if c.beforeRestart != nil {
			c.beforeRestart()
		}
	}
}

// run runs the program once and returns why it ended.
func (c *child) run(ctx context.Context) error {
	cmd := exec.CommandContext(ctx, c.path, c.args...) //nolint:gosec // our own programs, with the user's own arguments
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = c.dir, c.env, c.log, c.log
	cmd.SysProcAttr = childAttributes()
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = c.grace
	if err := cmd.Run(); err != nil {
		return err
	}
	return fmt.Errorf("%s", cmd.ProcessState)
}

// stop blocks until the program has exited.
func (c *child) stop() {
	c.cancel()
	<-c.done
	c.log.close()
}
