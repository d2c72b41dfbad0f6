package cli

import (
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
)

func TestCreateSite_AcceptsTheStatusesThatASiteDoes(t *testing.T) {
	for _, flag := range []string{"--banned-status", "--rate-limited-status"} {
		for status, valid := range map[string]bool{"199": false, "200": true, "999": true, "1000": false} {
			code, stdout, stderr := offline(t, "", "create", "site", "shop.example", "--dry-run", flag, status)
			accepted := code == 0 && strings.Contains(stdout, "- "+status)
			rejected := code == exit.Invalid && strings.Contains(stderr, "from 200 to 999")
			if accepted != valid || rejected == valid {
				t.Errorf("%s %s: exit code %d: %s%s", flag, status, code, stdout, stderr)
			}
		}
	}
}

func TestCreate_ListFlagsTakeCommas(t *testing.T) {
	for line, want := range map[string]string{
		"site shop.example --repeat-posts /a,/b --repeat-posts /c": `"repeatablePosts":["/a","/b","/c"]`,
		"site shop.example --repeat-posts /map/52.5,13.4":          `"repeatablePosts":["/map/52.5,13.4"]`,
		"site shop.example --forbidden-path /a*,/b":                `"pathPrefix":"/a"},"result":"ok"},{"match":{"status":[403],"pathPrefix":"/b"}`,
		"site shop.example --banned-text sorry,/b":                 `"bodyContains":"sorry,/b"`,
		"site shop.example --expect a,b --expect c":                `"expect":[{"text":"a,b"},{"text":"c"}]`,
		"site shop.example --expect-path /p --expect a":            `"expect":[{"text":"a","pathPrefix":"/p"}]`,
		"site a.example --expect a --expect-pattern b|c --expect-path /a --expect d --expect-path /d": `"expect":[` +
			`{"text":"a","pathPrefix":"/a"},{"pattern":"b|c","pathPrefix":"/a"},{"text":"d","pathPrefix":"/d"}]`,
		"budget team --limit 5/day --principal b,a": `"principals":["a","b"]`,
	} {
		code, stdout, stderr := offline(t, "", strings.Fields("create "+line+" --dry-run -o json")...)
		if got := strings.Join(strings.Fields(stdout), ""); code != 0 || !strings.Contains(got, want) {
			t.Errorf("%s: exit code %d and %s%s, want %s", line, code, got, stderr, want)
		}
	}
}

func TestCreateSite_RejectsAnUnusableExpectation(t *testing.T) {
	for flags, want := range map[string]string{
		"--expect=":                      "needs a text",
		"--expect-path /a":               "needs --expect",
		"--expect a --expect-path a":     "must begin with /",
		"--expect a --expect-path /a,/b": "takes one path",
		"--expect-pattern a(":            `"--expect-pattern" flag: error parsing regexp: missing closing )`,
		"--expect-path /a --expect a --expect-path /b --expect b":            "before it",
		"--expect a --expect-path /a --expect b --expect-path /b --expect c": "after it",
	} {
		code, _, stderr := offline(t, "", strings.Fields("create site shop.example --dry-run "+flags)...)
		if code != exit.Invalid || !strings.Contains(stderr, want) {
			t.Errorf("%s: exit code %d: %s", flags, code, stderr)
		}
	}
}

func TestCreateSite_TurnsLearningOff(t *testing.T) {
	code, stdout, stderr := offline(t, "", "create", "site", "shop.example", "--no-learning", "--dry-run")
	if code != 0 || !strings.Contains(stdout, "learning: Disabled") {
		t.Errorf("epx exited with %d and printed %s%s", code, stdout, stderr)
	}
}

func TestCreateSite_NamesHostsByAHeader(t *testing.T) {
	for value, want := range map[string]string{
		"X-Shop":         `"spec":{"hostsWithHeader":{"name":"X-Shop"}}`,
		"Server: a:shop": `"spec":{"hostsWithHeader":{"name":"Server","contains":"a:shop"}}`,
	} {
		code, stdout, stderr := offline(t, "", "create", "site", "shops.example",
			"--hosts-with-header", value, "--dry-run", "-o", "json")
		if got := strings.Join(strings.Fields(stdout), ""); code != 0 || !strings.Contains(got, want) {
			t.Errorf("%s: exit code %d and %s%s, want %s", value, code, got, stderr, want)
		}
	}

	for flags, want := range map[string]string{
		"A --host a.example":      "cannot be combined",
		"A --rate 1/s":            "cannot be combined",
		"A --max-tries 2":         "cannot be combined",
		"A --hosts-with-header B": "takes one header",
		"Ü:x":                     "must be the name of a header",
		"A:\x01":                  "must be the name of a header",
		":shop":                   "name of a header",
	} {
		code, _, stderr := offline(t, "", strings.Fields("create site shops --dry-run --hosts-with-header "+flags)...)
		if code != exit.Invalid || !strings.Contains(stderr, want) {
			t.Errorf("%s: exit code %d: %s", flags, code, stderr)
		}
	}
}

func TestCreateSite_FlagsOverrideTheSettingsOfFrom(t *testing.T) {
	runSteps(t, fakeCluster(t), []step{
		{
			"create site all --host * --rate 1/s --rate-per-exit 1/m --refuse font --streaming --insecure-skip-verify --no-wait",
			0, `Created`,
		},
		{
			"create site a.example --from all --rate 2/s --refuse image --streaming=false --dry-run", 0,
			`spec:\s+hosts:\s+- a.example\s+rateLimit:\s+perExit: 1/m\s+total: 2/s\s+refuse:\s+- image\s+- font\s*$`,
		},
		{"create site shops --from all --hosts-with-header X-Shop", exit.Invalid, `cannot be combined with --from`},
	})
}
