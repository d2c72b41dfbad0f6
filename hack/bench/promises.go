package main

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

var testName = regexp.MustCompile(`^Test\w+`)

// timedTests returns the names of the tests that call timing.AtMost, by package directory.
func timedTests(root string) (map[string][]string, error) {
	tests := map[string][]string{}
	err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		if err != nil {
			return err
		}

		for function := range strings.SplitSeq(string(source), "\nfunc ") {
			if !strings.Contains(function, "\ttiming.AtMost(") {
				continue
			}
			name := testName.FindString(function)
			if name == "" {
				return fmt.Errorf("%s: timing.AtMost must be called directly in a test function", path)
			}
			tests[filepath.Dir(path)] = append(tests[filepath.Dir(path)], name)
		}
		return nil
	})
	return tests, err
}

// promises runs the tests that assert a bound on real time, one at a time, with those bounds enabled.
func promises() error {
	tests, err := timedTests(".")
	if err != nil {
		return err
	}

	var missed []string
	for dir, names := range tests {
		// One after the other, the outages of test/operator outlast the default timeout of go test.
		pattern := "^(" + strings.Join(names, "|") + ")$"
		cmd := exec.Command("go", "test", "-count=1", "-parallel=1", "-timeout=30m", "-run", pattern)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "BENCH=1", "TEST_ALL=1")
		cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
		if cmd.Run() != nil {
			missed = append(missed, dir)
		}
	}

	if len(missed) > 0 {
		return fmt.Errorf("timed tests failed in %s", strings.Join(missed, ", "))
	}
	return nil
}
