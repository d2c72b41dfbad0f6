package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
)

// event is a line of go test -json.
type event struct {
	Action, Package, Test, Output, ImportPath string
	Elapsed                                   float64
}

type id struct{ pkg, test string }

// report prints results as they arrive and keeps what the summary needs.
type report struct {
	mu                      sync.Mutex
	out                     io.Writer
	output                  map[id][]byte // of tests and packages that have not ended
	ended                   []event       // top-level tests
	failures                []string      // the name and the first lines of each test that failed
	passed, failed, skipped int
}

func newReport(out io.Writer) *report { return &report{out: out, output: map[id][]byte{}} }

func (r *report) add(line []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()

	var e event
	if json.Unmarshal(line, &e) != nil {
		fmt.Fprintf(r.out, "%s", line) // not from the test runner
		return
	}

	e.Package = strings.TrimPrefix(e.Package, "github.com/egress-proxies/egress-proxies-operator/")
	key := id{e.Package, e.Test}
	switch e.Action {
	case "output":
		r.output[key] = append(r.output[key], e.Output...)
	case "build-output":
		fmt.Fprint(r.out, e.Output)
	case "build-fail":
		fmt.Fprintf(r.out, "FAIL   %s does not build\n", e.ImportPath)
	case "pass", "fail", "skip":
		text := string(r.output[key])
		delete(r.output, key)
		if e.Test == "" {
			r.endPackage(e, text)
		} else {
			r.endTest(e, text)
		}
	}
}

func (r *report) endPackage(e event, output string) {
	if e.Action == "fail" {
		if !slices.ContainsFunc(r.ended, func(test event) bool { return test.Package == e.Package && test.Action == "fail" }) {
			r.failed++ // it failed outside any test
		}
		for key, text := range r.output { // a timeout or a crash is reported under a test that never ends
			if key.pkg == e.Package {
				fmt.Fprintf(r.out, "%s", text)
			}
		}
		fmt.Fprint(r.out, output)
	}

	if e.Action != "skip" {
		fmt.Fprintf(r.out, "%-6s %s %.1fs\n", e.Action, e.Package, e.Elapsed)
	}
}

func (r *report) endTest(e event, output string) {
	if !strings.Contains(e.Test, "/") {
		r.ended = append(r.ended, e)
	}

	switch e.Action {
	case "pass":
		r.passed++
	case "fail":
		r.failed++
		r.failures = append(r.failures, e.Package+" "+e.Test+"\n"+firstLines(output))
		fmt.Fprint(r.out, output)
	case "skip":
		r.skipped++
		// Do not report tests that belong to a higher tier, or conformance rules that do not apply
		// to a provider.
		if why := lastLine(output); !strings.Contains(why, "runs in make test") && !strings.Contains(e.Test, "Conforms") {
			fmt.Fprintf(r.out, "skip   %s %s: %s\n", e.Package, e.Test, why)
		}
	}
}

func (r *report) finish() error {
	slices.SortStableFunc(r.ended, func(a, b event) int { return cmp.Compare(b.Elapsed, a.Elapsed) })
	fmt.Fprintln(r.out, "\nslowest tests:")
	for _, e := range r.ended[:min(10, len(r.ended))] {
		fmt.Fprintf(r.out, "%6.1fs %s %s\n", e.Elapsed, e.Package, e.Test)
	}

	// A CI service may keep only the end of the output, and a failed test's logs can push its
	// message out of that.
	for _, failure := range r.failures[:min(10, len(r.failures))] {
		fmt.Fprint(r.out, "failed: ", failure)
	}
	fmt.Fprintf(r.out, "%d passed, %d failed, %d skipped\n", r.passed, r.failed, r.skipped)

	switch {
	case r.failed > 0:
		return errors.New("tests failed")
	case r.passed == 0:
		return errors.New("no test ran: none matched, or all belong to a higher tier")
	}
	return nil
}

// firstLines returns the first five lines that a test printed itself, each cut to 300 characters.
func firstLines(output string) string {
	var first []string
	for line := range strings.Lines(output) {
		if line = strings.TrimSpace(line); len(first) < 5 && !fromRunner(line) {
			first = append(first, fmt.Sprintf("    %.300s\n", line))
		}
	}
	return strings.Join(first, "")
}

func fromRunner(line string) bool {
	return strings.HasPrefix(line, "=== ") || strings.HasPrefix(line, "--- ")
}

// lastLine returns the last line that a test printed itself. For a skipped test, that is the reason.
func lastLine(output string) (last string) {
	for line := range strings.Lines(output) {
		if line = strings.TrimSpace(line); !fromRunner(line) {
			last = line
		}
	}
	return last
}
