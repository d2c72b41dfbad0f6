// Command worlds is the program behind make bench-worlds. It builds the simulation of test/pushback
// so that a seed always gives the same crawl, and runs it with the arguments after --. With -base,
// it also builds the simulation of that commit, and has the two compared.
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
	"strings"
	"syscall"

	"github.com/egress-proxies/egress-proxies-operator/hack/overlay"
)

func main() {
	base := flag.String("base", "", "the commit to compare the working tree with")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, *base, flag.Args())
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "worlds:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, base string, arguments []string) (err error) {
	dir, err := os.MkdirTemp("", "worlds")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()

	buildFlags, err := exactBuildFlags(ctx, dir)
	if err != nil {
		fmt.Fprintf(os.Stderr, "The crawls of one seed can differ, because the changes to Go's runtime do not fit this toolchain: %v\n", err)
	}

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
	if _, err := output(ctx, "git", "cat-file", "-e", commit+":hack/worlds"); err != nil {
		return "", fmt.Errorf("BASE: the simulation of %s is too old for a comparison, which needs a commit with hack/worlds", name)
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
