package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// process is a running program of the product.
type process struct {
	name  string
	cmd   *exec.Cmd
	began time.Time
	ended chan error
}

// launch starts a program with only the given variables, so without GOMEMLIMIT or GOGC.
func (w *world) launch(ctx context.Context, name string, env []string, args ...string) (*process, error) {
	p := &process{name: name, cmd: exec.CommandContext(ctx, w.program(name), args...), began: time.Now(), ended: make(chan error, 1)}
	p.cmd.Env = append([]string{"TMPDIR=" + w.dir}, env...)
	if w.verbose {
		p.cmd.Stdout, p.cmd.Stderr = os.Stderr, os.Stderr
	}
	if err := p.cmd.Start(); err != nil {
		return nil, err
	}
	gone := make(chan struct{})
	go func() {
		p.ended <- p.cmd.Wait()
		close(gone)
	}()
	w.onClose(func() error {
		_ = p.cmd.Process.Kill() // it may have ended
		<-gone
		return nil
	})
	return p, nil
}

// stop ends the process with SIGTERM.
func (p *process) stop() error {
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	select {
	case err := <-p.ended:
		return err
	case <-time.After(time.Minute):
		return fmt.Errorf("%s does not end", p.name)
	}
}

// lives waits for d, and fails as soon as the process ends.
func (p *process) lives(ctx context.Context, d time.Duration) error {
	select {
	case err := <-p.ended:
		return errors.Join(fmt.Errorf("%s has ended; -v shows its log", p.name), err)
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

// peak raises a figure to the most memory that the process has had resident, in MiB.
func (p *process) peak(f figures, name string) error {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.cmd.Process.Pid))
	if err != nil {
		return err
	}
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var kib float64
	if _, err := fmt.Sscan(rest, &kib); err != nil {
		return fmt.Errorf("reading the VmHWM of %s: %w", p.name, err)
	}
	f[name] = max(f[name], kib/1024)
	return nil
}

// cpuTimes are CPU seconds by the name of a program. The benchmark itself is the crawlers, the sites and the cloud.
type cpuTimes map[string]float64

// readCPU returns what the benchmark and its children have used so far, and how long the machine's cores were idle.
func readCPU() cpuTimes {
	pids := []string{"self"}
	lists, _ := filepath.Glob("/proc/self/task/*/children")
	for _, list := range lists {
		text, _ := os.ReadFile(list) // the thread may have ended
		pids = append(pids, strings.Fields(string(text))...)
	}
	times := cpuTimes{}
	for _, pid := range pids {
		stat, _ := os.ReadFile("/proc/" + pid + "/stat")
		// utime and stime of proc_pid_stat(5) are in hundredths of a second.
		if fields := strings.Fields(string(stat)); len(fields) > 14 {
			times[strings.Trim(fields[1], "()")] += hundredths(fields[13]) + hundredths(fields[14])
		}
	}
	stat, _ := os.ReadFile("/proc/stat")
	if fields := strings.Fields(string(stat)); len(fields) > 5 {
		times["idle"] = hundredths(fields[4]) + hundredths(fields[5])
	}
	return times
}

func hundredths(text string) (seconds float64) {
	_, _ = fmt.Sscan(text, &seconds)
	return seconds / 100
}

func (t cpuTimes) since(before cpuTimes) cpuTimes {
	for name := range t {
		t[name] -= before[name]
	}
	return t
}

func (t cpuTimes) String() string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(t)) {
		parts = append(parts, fmt.Sprintf("%s %.1f s", name, t[name]))
	}
	return strings.Join(parts, ", ")
}
