// Package installed finds the programs without which a test is skipped, such as Squid or Valkey.
//
// CI has these programs, and a new machine does not. So this package notes which tests have found
// one, and hack/test-twice repeats those tests with the programs hidden.
package installed

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

const (
	// notesVariable names the file that gets a pattern of -test.run for each test that finds a program.
	notesVariable = "TEST_PROGRAM_USERS"
	// hiddenVariable makes every program count as missing if it is set.
	hiddenVariable = "TEST_HIDE_PROGRAMS"
)

// Need is like Find, but skips the test if none of the programs is installed.
func Need(t testing.TB, names ...string) string {
	t.Helper()
	path, ok := Find(t, names...)
	if !ok {
		t.Skipf("this test needs %s; run hack/install", strings.Join(names, " or "))
	}
	return path
}

// Find returns the path of the first of the programs that is installed. A name without a slash is
// looked up in PATH.
func Find(t testing.TB, names ...string) (path string, ok bool) {
	t.Helper()
	if os.Getenv(hiddenVariable) != "" {
		return "", false
	}

	for _, name := range names {
		if path, err := exec.LookPath(name); err == nil {
			if err := note(t.Name()); err != nil {
				t.Fatal(err)
			}
			return path, true
		}
	}
	return "", false
}

func note(test string) error {
	name := os.Getenv(notesVariable)
	if name == "" {
		return nil
	}

	f, err := os.OpenFile(name, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(f, "^%s$\n", strings.ReplaceAll(regexp.QuoteMeta(test), "/", "$/^"))
	return errors.Join(err, f.Close())
}
