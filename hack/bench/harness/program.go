package harness

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// Program is a running program under test.
type Program struct {
	Process
	Name  string
	Began time.Time
	cmd   *exec.Cmd
	// ended is closed once err is set.
	ended chan struct{}
	err   error
}

// Launch starts a program with only the given variables, so without GOMEMLIMIT, GOGC or GOMAXPROCS.
func (s *Sandbox) Launch(ctx context.Context, path string, env []string, args ...string) (*Program, error) {
	p := &Program{Name: filepath.Base(path), Began: time.Now(), cmd: exec.CommandContext(ctx, path, args...), ended: make(chan struct{})}
	p.cmd.Env, p.cmd.Stdout, p.cmd.Stderr = append([]string{"TMPDIR=" + s.Dir}, env...), s.Output, s.Output
	if err := p.cmd.Start(); err != nil {
		return nil, fmt.Errorf("%w; hack/install bench installs what the benchmarks need", err)
	}

	p.Process = Process(p.cmd.Process.Pid)
	go func() {
		p.err = p.cmd.Wait()
		close(p.ended)
	}()
	s.OnClose(func() error {
		_ = p.cmd.Process.Kill() // It may have exited.
		<-p.ended
		return nil
	})
	return p, nil
}

// Stop ends the program with SIGTERM.
func (p *Program) Stop() error {
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	select {
	case <-p.ended:
		return p.err
	case <-time.After(time.Minute):
		return fmt.Errorf("%s does not exit", p.Name)
	}
}

// Lives waits for d, and fails as soon as the program exits.
func (p *Program) Lives(ctx context.Context, d time.Duration) error {
	select {
	case <-p.ended:
		return errors.Join(fmt.Errorf("%s has exited", p.Name), p.err)
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

// Await calls try until it succeeds. It fails after limit, or as soon as the program exits.
func (p *Program) Await(ctx context.Context, limit time.Duration, try func() error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for err := try(); err != nil; err = try() {
		if over := p.Lives(ctx, 10*time.Millisecond); over != nil {
			return fmt.Errorf("waiting for %s: %w", p.Name, errors.Join(over, err))
		}
	}
	return nil
}

// Process is the ID of a process whose use of resources is measured.
type Process int

// CPUSeconds returns the time that all threads have run, in user and kernel mode, or NaN if it
// cannot be read.
func (p Process) CPUSeconds() float64 {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", p))
	if len(files) == 0 {
		return math.NaN()
	}

	nanos := 0.0
	for _, file := range files {
		if n := numberIn(file, ""); !math.IsNaN(n) { // A thread may have exited.
			nanos += n
		}
	}
	return nanos / 1e9
}

// ResidentKiB returns the program's resident memory, or NaN if it cannot be read.
func (p Process) ResidentKiB() float64 {
	return numberIn(fmt.Sprintf("/proc/%d/smaps_rollup", p), "\nRss:")
}

// AnonymousKiB returns the part of ResidentKiB that no file backs, or NaN if it cannot be read. It
// suits a comparison over minutes, in which the kernel can drop the pages of the program's code.
func (p Process) AnonymousKiB() float64 {
	return numberIn(fmt.Sprintf("/proc/%d/smaps_rollup", p), "\nAnonymous:")
}

// PeakMiB returns the most memory that the program has had resident, or NaN if it cannot be read.
func (p Process) PeakMiB() float64 {
	return numberIn(fmt.Sprintf("/proc/%d/status", p), "VmHWM:") / 1024
}

func numberIn(file, label string) (n float64) {
	data, _ := os.ReadFile(file)
	_, rest, _ := strings.Cut(string(data), label)
	if _, err := fmt.Sscan(rest, &n); err != nil {
		return math.NaN()
	}
	return n
}
