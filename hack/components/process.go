package components

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
)

// StartTimeout is how long a component may take to get ready.
const StartTimeout = 3 * time.Minute

// Process is one component. It can be stopped and restarted, by one caller at a time.
type Process struct {
	Name string
	Path string
	Args []string
	Logs string // the directory of its log file
	// Ready returns nil if the running process is ready, and otherwise the reason why it is not.
	Ready func(context.Context) error
	// KillsDescendants makes Kill also kill the process's descendants, except those that have
	// detached from it.
	KillsDescendants bool

	mu       sync.Mutex
	running  *run // nil before Start, and after Stop or Kill
	launched bool // whether it has ever been started
}

// run is one execution of a process, from its start to its exit.
type run struct {
	cmd   *exec.Cmd
	ended chan struct{}
	err   error // the reason for the exit; valid once ended is closed
}

// Start starts the process and returns when it is ready. If it does not become ready, it may still
// be running when Start returns.
func (p *Process) Start(ctx context.Context) error {
	r, err := p.launch()
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, StartTimeout)
	defer cancel()

	var last error
	err = wait.PollUntilContextCancel(ctx, 100*time.Millisecond, true, func(ctx context.Context) (bool, error) {
		select {
		case <-r.ended:
			return false, fmt.Errorf("%s has ended: %w", p.Name, r.err)
		default:
		}
		last = p.Ready(ctx)
		return last == nil, nil
	})
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("%s does not get ready: %w", p.Name, last)
	}
	return err
}

func (p *Process) launch() (*run, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running != nil && !p.running.exited() {
		return nil, fmt.Errorf("%s is running", p.Name)
	}

	// The first start truncates any log from an earlier run of the tool. Restarts append to the log.
	mode := os.O_CREATE | os.O_WRONLY | os.O_APPEND
	if !p.launched {
		mode |= os.O_TRUNC
	}
	log, err := os.OpenFile(filepath.Join(p.Logs, p.Name+".log"), mode, 0o644)
	if err != nil {
		return nil, err
	}
	defer log.Close() //nolint:errcheck // only the child process writes to it

	cmd := exec.Command(p.Path, p.Args...)
	cmd.Stdout, cmd.Stderr = log, log
	// A separate process group keeps the terminal's Ctrl-C from the components. It is meant for the
	// command.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		return nil, err
	}

	r := &run{cmd: cmd, ended: make(chan struct{})}
	go func() {
		defer close(r.ended)
		if r.err = cmd.Wait(); r.err == nil {
			r.err = errors.New("exit status 0")
		}
	}()

	p.running, p.launched = r, true
	return r, nil
}

func (r *run) exited() bool {
	select {
	case <-r.ended:
		return true
	default:
		return false
	}
}
