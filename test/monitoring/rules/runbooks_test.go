package rules

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

const runbookURL = "https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#"

func TestEveryAlertSaysWhatHowBadAndWhereToRead(t *testing.T) {
	t.Parallel()
	for _, a := range alerts(t) {
		if s := a.Labels["severity"]; s != "critical" && s != "warning" {
			t.Errorf("%s: severity %q", a.Alert, s)
		}
		if a.Annotations["summary"] == "" || a.Annotations["description"] == "" {
			t.Errorf("%s: no summary, or no description", a.Alert)
		}
		if got, want := a.Annotations["runbook_url"], runbookURL+strings.ToLower(a.Alert); got != want {
			t.Errorf("%s: runbook_url %q, want %q", a.Alert, got, want)
		}
	}
}

func TestEveryAlertHasOneRunbookAndEveryRunbookAnAlert(t *testing.T) {
	t.Parallel()
	var want, got []string
	for _, a := range alerts(t) {
		want = append(want, a.Alert)
	}

	// A heading counts only if text follows it.
	for _, m := range regexp.MustCompile(`(?m)^### (.+)\n\n[^#\n]`).FindAllStringSubmatch(string(read(t, runbooks)), -1) {
		got = append(got, m[1])
	}

	slices.Sort(want)
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("the runbooks are\n%v\nbut the alerts are\n%v", got, want)
	}
}
