// Command worlds builds the simulation of test/pushback so that a seed always gives the same crawl.
//
// For make bench-worlds, it runs the simulation with the arguments after --. With -base, it also
// builds the simulation of that commit, and has the two compared. With -test, it passes the
// arguments to go test instead, for make test.
//
// Repeatable crawls need a few changes to Go's runtime (hack/overlay). They are made in temporary
// copies of the installed toolchain's files, and only the simulation uses them. If they do not fit
// the toolchain, the simulation runs without them.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/egress-proxies/egress-proxies-operator/hack/overlay"
)

func main() {
	base := flag.String("base", "", "the commit to compare the working tree with")
	test := flag.Bool("test", false, "run go test with the arguments")
	schedule := flag.Uint("schedule", 0, "the seed for the order of goroutines in -test")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := withExactRuntime(ctx, func(dir string, buildFlags []string) error {
		if *test {
			return runTests(ctx, *schedule, buildFlags, flag.Args())
		}
		return runWorlds(ctx, *base, dir, buildFlags, flag.Args())
	})
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "worlds:", err)
		os.Exit(1)
	}
}

// withExactRuntime calls f with a temporary directory, and with the flags of go build that change the
// runtime. There are no flags if the changes do not fit the toolchain.
func withExactRuntime(ctx context.Context, f func(dir string, buildFlags []string) error) (err error) {
	dir, err := os.MkdirTemp("", "worlds")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()

	buildFlags, err := exactBuildFlags(ctx, dir)
	if err != nil {
		fmt.Fprintf(os.Stderr, "The crawls of one seed can differ, because the changes to Go's runtime do not fit this toolchain: %v\n", err)
	}
	return f(dir, buildFlags)
}

func runTests(ctx context.Context, schedule uint, buildFlags, arguments []string) error {
	if buildFlags == nil {
		return command(ctx, "go", append([]string{"test"}, arguments...)...).Run()
	}

	// Only the test program gets these variables, because they would slow the compiler down.
	launcher := "env " + strings.Join(overlay.ScheduleEnv(fmt.Sprint(schedule)), " ")
	err := command(ctx, "go", slices.Concat([]string{"test", "-exec", launcher}, buildFlags, arguments)...).Run()
	if err != nil {
		return fmt.Errorf("the crawls have failed; to repeat them exactly, add PKG=./test/pushback SCHEDULE=%d to the make command", schedule)
	}
	return nil
}

func runWorlds(ctx context.Context, base, dir string, buildFlags, arguments []string) error {
	if base != "" {
		program, err := buildCommit(ctx, base, dir, buildFlags)
		if err != nil {
			return err
		}
		arguments = append(arguments, "-base", program)
	}

	program := filepath.Join(dir, "simulation")
	if err := build(ctx, ".", program, buildFlags); err != nil {
		return err
	}
	return command(ctx, program, arguments...).Run()
}

func command(ctx context.Context, program string, arguments ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, arguments...)
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	return cmd
}

// output returns what a program has printed. If it fails, the error has that text.
func output(ctx context.Context, program string, arguments ...string) (string, error) {
	printed, err := exec.CommandContext(ctx, program, arguments...).CombinedOutput()
	text := strings.TrimSpace(string(printed))
	if err != nil {
		return "", fmt.Errorf("%w: %s", err, text)
	}
	return text, nil
}

// exactBuildFlags returns the flags of go build that make the goroutine schedule deterministic. If
// the toolchain does not allow that, the error says why.
func exactBuildFlags(ctx context.Context, dir string) ([]string, error) {
	goroot, err := output(ctx, "go", "env", "GOROOT")
	if err != nil {
		return nil, err
	}
	sources, err := overlay.ExactSchedule(goroot)
	if err != nil {
		return nil, err
	}

	file, err := sources.Write(dir)
	if err != nil {
		return nil, err
	}

	if _, err := output(ctx, "go", "build", "-overlay", file, "math/rand", "math/rand/v2"); err != nil {
		return nil, err
	}
	return []string{"-overlay", file}, nil
}

func build(ctx context.Context, tree, program string, buildFlags []string) error {
	arguments := append([]string{"test", "-C", filepath.Join(tree, "test", "pushback"), "-c", "-vet=off", "-o", program}, buildFlags...)
	return command(ctx, "go", arguments...).Run()
}

// buildCommit unpacks a commit in dir, builds its simulation, and returns the program's path.
func buildCommit(ctx context.Context, name, dir string, buildFlags []string) (program string, err error) {
	commit, err := output(ctx, "git", "rev-parse", "--verify", "--quiet", "--end-of-options", name+"^{commit}")
	if err != nil {
		return "", fmt.Errorf("BASE: %q is not a commit", name)
	}

	archive, tree := filepath.Join(dir, "base.tar"), filepath.Join(dir, "base")
	if _, err := output(ctx, "git", "archive", "--prefix=base/", "--output", archive, commit); err != nil {
		return "", err
	}
	if _, err := output(ctx, "tar", "-x", "-f", archive, "-C", dir); err != nil {
		return "", err
	}

	program = filepath.Join(dir, "base-simulation")
	return program, build(ctx, tree, program, buildFlags)
}
