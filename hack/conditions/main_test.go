package main

import (
	"os"
	"regexp"
	"strings"
	"testing"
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
		"go.mod": "module example.test\n\ngo 1.26\n", "rules/rules.go": exampleRules, "rules/rules_test.go": exampleTests,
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
The tests notice 1 of 4 conditions. The packages have 4.
`},
		{"Post", `rules/rules.go:4:45: status == 429 is not noticed
rules/rules.go:4:79: !isForced never decides anything
The tests notice 2 of 4 conditions. The packages have 4.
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
}
