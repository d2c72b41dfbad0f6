package main

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

const exampleRules = `package rules

func Retries(status int, isIdempotent, isForced bool, body []byte) bool {
	return len(body) == 0 && (status == 503 || status == 429) && isIdempotent && !isForced
}
`

const exampleTests = `package rules

import "testing"

func TestAnOverloadIsRetried(t *testing.T) {
	if !Retries(503, true, false, nil) {
		t.Fail()
	}
}

func TestAPostIsSentOnce(t *testing.T) {
	Retries(429, true, false, nil)
	if Retries(503, false, false, nil) {
		t.Fail()
	}
}
`

func TestOnlyTheConditionsThatNoTestNeedsArePrinted(t *testing.T) {
	if testing.Short() {
		t.Skip("builds a test program")
	}

	t.Chdir(t.TempDir())
	if err := os.Mkdir("rules", 0o700); err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string]string{
		"go.mod": "module example.test\n\ngo 1.27\n", "rules/rules.go": exampleRules, "rules/rules_test.go": exampleTests,
	} {
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	o := options{ruleDirs: []string{"rules"}, testDirs: []string{"rules"}, progressFile: "progress.json", only: regexp.MustCompile(""), longest: time.Hour}

	// The second run has only the other test, so it needs what the first run has saved.
	for _, step := range []struct{ tests, want string }{
		{"Overload", `rules/rules.go:4:45: status == 429 never decides anything
rules/rules.go:4:63: isIdempotent never decides anything
rules/rules.go:4:79: !isForced never decides anything
The tests notice 1 of 4 conditions. The packages have 4 in all.
`},
		{"Post", `rules/rules.go:4:45: status == 429 is not noticed
rules/rules.go:4:79: !isForced never decides anything
The tests notice 2 of 4 conditions. The packages have 4 in all.
`},
	} {
		o.tests = regexp.MustCompile(step.tests)
		var got strings.Builder
		if err := run(t.Context(), o, &got); err != nil {
			t.Fatal(err)
		}
		if got.String() != step.want {
			t.Errorf("after the test %s, got\n%swant\n%s", step.tests, &got, step.want)
		}
	}

	// Without any test, every condition would look useless.
	for want, change := range map[string]func(*options){
		"-tests matches no test":         func(o *options) { o.tests = regexp.MustCompile("Typo") },
		"-longest leaves out every test": func(o *options) { o.longest = 0 },
		"-sample must not be negative":   func(o *options) { o.sample = -1 },
	} {
		bad := o
		change(&bad)
		if err := run(t.Context(), bad, io.Discard); err == nil || err.Error() != want {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestProgressIsSavedWhileTheTestsRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "progress.json")
		running, err := loadProgress(file)
		if err != nil {
			t.Fatal(err)
		}

		err = running.saveDuring(func() error {
			running.addBaseline(test{key: "first"}, baseline{})
			<-time.After(time.Minute)
			saved, err := loadProgress(file)
			if err == nil && len(saved.Baselines) != 1 {
				t.Errorf("a kill would leave %v", saved.Baselines)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	})
}

func TestAnInterruptionBlamesNoTest(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	err := sideBySide(ctx, []test{{}}, func(context.Context, test) error {
		interrupt()
		return errors.New("signal: killed")
	})
	if !errors.Is(err, errInterrupted) {
		t.Errorf("got %v", err)
	}
}
