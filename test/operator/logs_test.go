package operator

import (
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/logtest"
)

// lines returns the lines that the operator has logged so far, and the problems found in them. It
// skips the plain-text message for the terminal that an operator prints last if it cannot run.
func (p *operatorProcess) lines() ([]logtest.Line, []error) {
	text := p.log.String()
	if strings.HasPrefix(text, "operator: ") {
		return nil, nil
	}
	if before, _, ended := strings.Cut(text, "\noperator: "); ended {
		text = before + "\n"
	}
	return logtest.ParseAll(text)
}

// checkLog fails the test if logtest finds a problem in a line of the log. It is called for each
// operator when the test ends.
func (p *operatorProcess) checkLog(t *testing.T) {
	t.Helper()
	_, problems := p.lines()
	for _, problem := range problems {
		t.Errorf("log: %v", problem)
	}
}

// TestAFleetAtRestLogsNothing watches a healthy fleet during dozens of rounds of its recurring
// work: lists, checks, probes, sweeps, elections, and valid and invalid requests.
func TestAFleetAtRestLogsNothing(t *testing.T) {
	t.Parallel()
	x := newCloudOnHost(t, 88)
	p := x.start("--gc-interval=10s", "--gc-allow-namespaced", "--provider-check-interval=1s", "--provider-health-report-interval=1s",
		"--min-report-interval=1s", "--leader-elect", "--leader-election-lease-duration=30s")
	for _, name := range []string{"one", "two", "three"} {
		x.add(name, x.vm("cloud"))
	}
	x.add("external", x.external(noContent))
	x.allReady()

	sweep := sweeps(p.metrics)
	eventually.True(t, "a sweep", sweep)
	eventually.True(t, "the last word about it", func() bool {
		return strings.Contains(p.log.String(), "backends are ready") || strings.Contains(p.log.String(), "backend is ready")
	})

	before, lists, instance := p.log.String(), x.emulator.Calls("instances.aggregatedList"), x.get("one").Status.ProviderID
	crawler := p.crawler(t, testToken)
	for range 2 {
		eventually.True(t, "another sweep", func() bool {
			if got := crawler.lease("", "{}"); got.status == 201 {
				crawler.send("DELETE", "/v1/leases/"+got.LeaseID, "", "")
			}
			crawler.lease("", `{"selector":`)
			crawler.lease("", `{"selector":{"no":"such"}}`)
			p.crawler(t, "wrong").get("/v1/proxies")
			return sweep()
		})
	}

	if said, _ := strings.CutPrefix(p.log.String(), before); said != "" {
		t.Errorf("at rest it says\n%s", said)
	}
	if n := x.emulator.Calls("instances.aggregatedList") - lists; n < 10 || x.get("one").Status.ProviderID != instance {
		t.Errorf("%d lists; the instance was %s, and is %s", n, instance, x.get("one").Status.ProviderID)
	}
	fatal(t, p.stop(t))
}

// hasLogged reports whether the log has a message with this prefix.
func (p *operatorProcess) hasLogged(message string) bool {
	return strings.Contains(p.log.String(), `"msg":"`+message)
}
