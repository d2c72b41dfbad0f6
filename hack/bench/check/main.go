// Command check measures the time and the memory that epx check needs for 10,000 entries of which
// 90% are closed or silent.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/listtest"
)

const (
	entries = 10_000
	// timeout is shorter than the default. That makes the bound harder to meet, because the CPU
	// time stays the same.
	timeout = 3 * time.Second
)

// row describes one run. Of every ten entries, one works, as many as the field silent says never
// respond, and the others are closed ports.
type row struct {
	name   string
	silent int
	// script starts epx in a shell.
	script string
}

func main() { harness.MainInSandbox(run) }

func run(ctx context.Context, s *harness.Sandbox) error {
	if err := s.Build(ctx, "./cmd/epx"); err != nil {
		return err
	}

	closed, err := s.Address()
	if err != nil {
		return err
	}
	world, err := listtest.Start(ctx, closed, s.File("ca.pem"))
	if err != nil {
		return err
	}

	return errors.Join(
		row{"check_mixed", 5, `exec "$@"`}.measure(ctx, s, world),
		row{"check_silent_1024_files", 9, `ulimit -n 1024 && exec "$@"`}.measure(ctx, s, world),
	)
}

func (r row) kindOf(n int, world *listtest.World) listtest.Kind {
	switch {
	case n%10 == 0:
		return world.Working
	case n%10 <= r.silent:
		return world.Silent
	}
	return world.Closed
}

func (r row) measure(ctx context.Context, s *harness.Sandbox, world *listtest.World) error {
	var list bytes.Buffer
	for n := range entries {
		list.WriteString(r.kindOf(n, world).Line(n))
	}

	args := []string{"-c", r.script, "sh", s.File("epx"), "check", "-", "-o", "json", "--timeout=" + timeout.String()}
	cmd := exec.CommandContext(ctx, "sh", append(args, world.Flags...)...)
	cmd.Env = []string{} // GOGC would change the memory use.
	cmd.Stdin = &list
	cmd.Stderr = os.Stderr

	began := time.Now()
	out, err := cmd.Output()
	took := time.Since(began)
	var items []listtest.Item
	if err := errors.Join(err, json.Unmarshal(out, &items)); err != nil {
		return fmt.Errorf("%s: %w", r.name, err)
	}

	wrong := entries
	for n, it := range items {
		if r.kindOf(n, world).Matches(it) {
			wrong--
		}
	}

	figures := harness.Figures{}
	figures.Add(r.name+"_timeouts", took.Seconds()/timeout.Seconds())
	figures.Add(r.name+"_wrong", float64(wrong))
	if usage, ok := cmd.ProcessState.SysUsage().(*syscall.Rusage); ok {
		figures.Add(r.name+"_peak_mib", float64(usage.Maxrss)/1024)
	}
	return figures.Report(
		harness.AtMost(r.name+"_timeouts", 12, "the time of epx check with 10,000 entries, in probe timeouts"),
		harness.AtMost(r.name+"_peak_mib", 192, "its peak resident memory"),
		harness.AtMost(r.name+"_wrong", 0, "entries with a wrong result or cause"),
	)
}
