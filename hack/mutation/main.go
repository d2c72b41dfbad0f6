// Command mutation breaks each numbered rule of docs/reference/guarantees.md in turn, in a copy of
// the repository, and expects the named test to fail. The command fails if a rule has no mutant, a
// mutant has no rule, a patch no longer applies or a mutant survives.
//
//	go run ./hack/mutation [-only R7,R8]
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

func main() {
	only := flag.String("only", "", "break only these `rules`, separated by commas")
	flag.Parse()
	if err := run(context.Background(), *only); err != nil {
		fmt.Fprintln(os.Stderr, "mutation:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, only string) error {
	if err := checkCoverage(); err != nil {
		return err
	}

	// Mutants that share a test go to one worker, which runs that test on the unchanged code only once.
	var tests []string
	byTest := map[string][]mutant{}
	for _, m := range mutants() {
		if only != "" && !slices.Contains(strings.Split(only, ","), m.rule) {
			continue
		}
		if byTest[m.key()] == nil {
			tests = append(tests, m.key())
		}
		byTest[m.key()] = append(byTest[m.key()], m)
	}

	work := make(chan []mutant, len(tests))
	for _, test := range tests {
		work <- byTest[test]
	}
	close(work)

	var (
		workers errgroup.Group
		mu      sync.Mutex
		bad     []error
		killed  int
	)
	record := func(m mutant, took time.Duration, err error) {
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			bad = append(bad, fmt.Errorf("%s (%s): %w", m.rule, m.what, err))
			fmt.Printf("%-4s SURVIVED  %s: %v\n", m.rule, m.what, err)
			return
		}
		killed++
		fmt.Printf("%-4s red       %-42s %s (%.0fs)\n", m.rule, m.test, m.what, took.Seconds())
	}

	// Compiling a package and linking its test use about one core.
	for range min(runtime.NumCPU(), maxWorkers) {
		workers.Go(func() error { return tryAll(ctx, work, record) })
	}
	if err := workers.Wait(); err != nil {
		return err
	}

	fmt.Printf("mutants: %d killed, %d survived\n", killed, len(bad))
	if killed == 0 && len(bad) == 0 {
		return fmt.Errorf("no mutant breaks the rule %q", only)
	}
	return errors.Join(bad...)
}

// maxWorkers limits the memory that the workers' linkers and API servers use together.
const maxWorkers = 4

// tryAll tries mutants in a copy of the repository until there are none left.
func tryAll(ctx context.Context, work <-chan []mutant, record func(mutant, time.Duration, error)) error {
	dir, err := os.MkdirTemp("", "mutation-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	if err := copyTree(ctx, dir); err != nil {
		return err
	}

	// minHang is longer than the tests' own timeouts, so a test that waits in vain fails by itself
	// first.
	r := &runner{dir: dir, minHang: 90 * time.Second, passed: map[string]time.Duration{}}
	for group := range work {
		for _, m := range group {
			start := time.Now()
			err := r.try(ctx, m)
			record(m, time.Since(start), err)
		}
	}
	return nil
}

// checkCoverage checks that every documented rule has a mutant, and that every mutant breaks a
// documented rule.
func checkCoverage() error {
	rules := map[string]bool{}
	numbered := regexp.MustCompile(`(?m)^(?:- \*\*|//   - )(R\d+)\.`)
	// The rules for maintainers are in package comments, to which the page links.
	for _, path := range []string{
		"docs/reference/guarantees.md", "internal/controller/proxy/doc.go", "internal/controller/pool/doc.go",
		"internal/engine/health/doc.go", "internal/provider/doc.go", "internal/engine/lease/doc.go", "internal/dataplane/gateway/gateway.go",
	} {
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		for _, m := range numbered.FindAllStringSubmatch(string(text), -1) {
			rules[m[1]] = false
		}
	}

	var errs []error
	for _, m := range mutants() {
		if _, ok := rules[m.rule]; !ok {
			errs = append(errs, fmt.Errorf("a mutant breaks %s, which docs/reference/guarantees.md does not have", m.rule))
		}
		rules[m.rule] = true
	}

	for rule, broken := range rules {
		if !broken {
			errs = append(errs, fmt.Errorf("nothing breaks %s", rule))
		}
	}
	return errors.Join(errs...)
}

// copyTree copies the files of the working tree that git does not ignore into dir.
func copyTree(ctx context.Context, dir string) error {
	script := `git ls-files -z --cached --others --exclude-standard | tar --null --ignore-failed-read -T - -cf - 2>/dev/null | tar -xf - -C "$1"`
	out, err := exec.CommandContext(ctx, "bash", "-c", script, "bash", dir).CombinedOutput()
	if err != nil {
		return fmt.Errorf("copying the tree: %w: %s", err, out)
	}
	return nil
}
