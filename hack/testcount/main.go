// Command testcount runs go test commands side by side and summarizes them: one line per package,
// the output of what failed, the reasons for skips, the ten slowest tests and the counts.
//
//	testcount 'go test -json ./a' 'go test -json -race ./b'
//
// It exits with 1 when a test or a command failed, or when no test ran.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
)

func main() {
	if err := run(context.Background(), os.Stdout, os.Args[1:]...); err != nil {
		fmt.Fprintln(os.Stderr, "testcount:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, out io.Writer, commands ...string) error {
	r := newReport(out)
	errs := make([]error, len(commands))
	var all sync.WaitGroup
	for i, command := range commands {
		all.Go(func() { errs[i] = follow(ctx, command, r) })
	}
	all.Wait()

	return errors.Join(errors.Join(errs...), r.finish())
}

// follow runs a shell command and passes each line of its output to r.
func follow(ctx context.Context, command string, r *report) error {
	cmd := exec.CommandContext(ctx, "sh", "-f", "-c", command)
	cmd.Stderr = os.Stderr
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}

	for in := bufio.NewReader(stdout); ; {
		line, err := in.ReadBytes('\n')
		r.add(line)
		if err != nil {
			return cmd.Wait()
		}
	}
}
