// Command conditions finds the conditions in the gateway's rules that no test needs. A condition is
// an operand of && or ||, apart from guards for nil and for an empty length.
//
// It builds the tests once, with a switch around each condition. Each test first runs unchanged, to
// learn which conditions decide something in it, and then with those switched off. A condition
// counts as noticed if a test fails, crashes or hangs twice while only that condition is off. The
// command prints the other conditions. If one of them changes the outcome of a generated world, it
// names that world too. -h explains the output, and how to resume a run.
//
//	go run ./hack/conditions -sample 60 -seed 1
//	go run ./hack/conditions -only blocks/rates.go -tests '^blocks\.'
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"syscall"
	"time"
)

const (
	gatewayDir   = "internal/dataplane/gateway"
	judgementDir = gatewayDir + "/judgement"
	blocksDir    = judgementDir + "/blocks"
)

const usage = `Usage: go run ./hack/conditions [flags]

It prints each condition that no test needs. A condition that "is not noticed" has decided something in a test, which
passes without it too. One that "never decides anything" has not even been reached with a case that it decides.

An interrupted run goes on where it has stopped, and a later run tries only new and changed tests. Delete
dist/conditions.json after a change to the rules or the removal of a test.

`

var ruleDirs = []string{
	judgementDir, blocksDir, blocksDir + "/rules",
	blocksDir + "/internal/controls", blocksDir + "/internal/findings",
	blocksDir + "/internal/logins", blocksDir + "/internal/urls", blocksDir + "/internal/model",
	gatewayDir + "/stages/retry", gatewayDir + "/exits", gatewayDir + "/exits/inventory",
}

type options struct {
	ruleDirs, testDirs []string
	progressFile       string
	only, tests        *regexp.Regexp
	sample             int
	seed               uint64
	longest            time.Duration
}

func main() {
	o := options{
		ruleDirs: ruleDirs, testDirs: slices.Concat(ruleDirs, []string{gatewayDir, simulationDir}), progressFile: "dist/conditions.json",
		only: regexp.MustCompile(""), tests: regexp.MustCompile(""),
	}

	flag.TextVar(o.only, "only", o.only, "try the conditions whose \"FILE FUNCTION: TEXT\" matches this `regexp`")
	flag.TextVar(o.tests, "tests", o.tests, "use the tests whose \"PACKAGE.TestName\" matches this `regexp`")
	flag.IntVar(&o.sample, "sample", 0, "try a random sample of this size")
	flag.Uint64Var(&o.seed, "seed", 0, "the seed of the sample")
	flag.DurationVar(&o.longest, "longest", time.Hour, "leave out the tests that take longer")
	flag.Usage = func() {
		fmt.Fprint(os.Stderr, usage)
		flag.PrintDefaults()
	}
	flag.Parse()

	if flag.NArg() > 0 {
		fmt.Fprintf(os.Stderr, "conditions: unexpected argument %q; select conditions with -only\n", flag.Arg(0))
		os.Exit(2)
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, o, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "conditions:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options, out io.Writer) (err error) {
	if o.sample < 0 {
		return errors.New("-sample must not be negative")
	}

	code, err := instrument(o.ruleDirs)
	if err != nil {
		return err
	}
	tr := &trials{conditions: code.conditions, chosen: choose(code.conditions, o)}
	if len(tr.chosen) == 0 {
		return errors.New("-only matches no condition")
	}

	if tr.progress, err = loadProgress(o.progressFile); err != nil {
		return fmt.Errorf("%s: %w", o.progressFile, err)
	}

	scratch, err := os.MkdirTemp("", "conditions")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(scratch)) }()

	var tests []test
	for _, dir := range o.testDirs {
		built, err := buildTests(ctx, dir, code.sources, scratch, o.tests)
		if err != nil {
			return err
		}
		tests = append(tests, built...)
	}
	if len(tests) == 0 {
		return errors.New("-tests matches no test")
	}

	err = tr.progress.saveDuring(func() error { return tr.run(ctx, tests, o.longest) })
	if err != nil {
		return err
	}

	_, err = io.WriteString(out, report(tr))
	return err
}

func choose(conditions []condition, o options) map[string]int {
	chosen := map[string]int{}
	for _, number := range rand.New(rand.NewPCG(o.seed, 0)).Perm(len(conditions)) {
		key := conditions[number].key
		if o.only.MatchString(key) && (o.sample == 0 || len(chosen) < o.sample) {
			chosen[key] = number
		}
	}
	return chosen
}

func report(tr *trials) string {
	var text []byte
	noticed := 0
	for _, c := range tr.conditions {
		if _, isChosen := tr.chosen[c.key]; !isChosen {
			continue
		}
		switch f := tr.progress.findingOf(c.key); {
		case f.NoticedBy != "":
			noticed++
		case f.Changes != "":
			text = fmt.Appendf(text, "%s: %s is not noticed, but changes %s\n", c.position, c.text, f.Changes)
		case f.Decides:
			text = fmt.Appendf(text, "%s: %s is not noticed\n", c.position, c.text)
		default:
			text = fmt.Appendf(text, "%s: %s never decides anything\n", c.position, c.text)
		}
	}

	return fmt.Sprintf("%sThe tests notice %d of %d conditions. The packages have %d in all.\n", text, noticed, len(tr.chosen), len(tr.conditions))
}
