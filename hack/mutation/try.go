package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// mutant is a change to the code that breaks one rule.
type mutant struct {
	rule, what string
	// The only occurrence of from in file is replaced by to. A space between two words of from also
	// matches a line break.
	file, from, to string
	// test, in package pkg, must fail with the mutant. sub selects subtests, to save time.
	pkg, test, sub string
}

// key identifies the mutant's test.
func (m mutant) key() string { return m.pkg + " " + m.test + m.sub }

// apply returns the source of m.file with the mutation.
func (m mutant) apply(source string) (string, error) {
	words := strings.Fields(regexp.QuoteMeta(m.from))
	before, after, _ := strings.Cut(m.from, strings.TrimSpace(m.from))
	pattern := before + strings.Join(words, `\s+`) + after

	found := regexp.MustCompile(pattern).FindAllStringIndex(source, -1)
	if len(found) != 1 {
		return "", fmt.Errorf("the text to replace occurs %d times in %s; update the mutant", len(found), m.file)
	}
	return source[:found[0][0]] + m.to + source[found[0][1]:], nil
}

// runner tries mutants in a copy of the repository.
type runner struct {
	dir string
	// minHang is the minimum time after which a test counts as hung.
	minHang time.Duration
	// passed holds how long each test took on the unchanged code.
	passed map[string]time.Duration
}

// try returns nil if the mutant is killed: its test passes on the unchanged code, and with the
// mutant it fails an assertion or hangs.
func (r *runner) try(ctx context.Context, m mutant) error {
	took, err := r.baseline(ctx, m)
	if err != nil {
		return err
	}

	path := filepath.Join(r.dir, m.file)
	original, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	mutated, err := m.apply(string(original))
	if err != nil {
		return err
	}

	if err := os.WriteFile(path, []byte(mutated), 0o600); err != nil {
		return err
	}
	out, failed := r.test(ctx, m, max(r.minHang, 5*took))
	return errors.Join(verdict(m, out, failed), os.WriteFile(path, original, 0o600))
}

// baseline runs the mutant's test on the unchanged code, once for all mutants that share it.
func (r *runner) baseline(ctx context.Context, m mutant) (time.Duration, error) {
	key := m.key()
	if took, ok := r.passed[key]; ok {
		return took, nil
	}

	start := time.Now()
	out, failed := r.test(ctx, m, 10*time.Minute)
	passed := "--- PASS: " + m.test + " "
	if m.sub != "" {
		passed = "--- PASS: " + m.test + "/"
	}
	if failed || !strings.Contains(out, passed) {
		return 0, fmt.Errorf("%s does not pass without the mutant: %s", m.test, tail(out))
	}

	r.passed[key] = time.Since(start)
	return r.passed[key], nil
}

func (r *runner) test(ctx context.Context, m mutant, limit time.Duration) (output string, failed bool) {
	cmd := exec.CommandContext(ctx, "go", "test", "-v", "-count=1", "-vet=off", "-failfast", "-timeout="+limit.String(), "-run", "^"+m.test+"$"+m.sub, m.pkg)
	marker := "MUTATION_DIR=" + r.dir
	defer killOrphans(marker)
	cmd.Dir, cmd.Env = r.dir, append(os.Environ(), "TEST_ALL=1", "CRASH_CASES=all", marker)
	out, err := cmd.CombinedOutput()
	return string(out), err != nil
}

// verdict returns nil if the output of a test shows that it has killed the mutant. A crash does not
// count, because it shows that the mutant is broken code, and not that the test checks the rule.
func verdict(m mutant, out string, failed bool) error {
	has := func(text string) bool { return strings.Contains("\n"+out, text) }
	switch {
	case !failed:
		return fmt.Errorf("%s still passes", m.test)
	case has("\npanic: test timed out"), has("\npanic: deadlock"), has("\nfatal error: all goroutines are asleep"):
		return nil
	case has("\npanic: "), has("\nfatal error: "):
		return fmt.Errorf("%s crashed instead of failing an assertion: %s", m.test, tail(out))
	case !has("--- FAIL: " + m.test):
		return fmt.Errorf("%s did not run: %s", m.test, tail(out))
	}
	return nil
}

func tail(out string) string { return out[max(0, len(out)-3000):] }
