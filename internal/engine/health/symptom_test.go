package health

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

func TestAnotherSymptomIsReportedOnce(t *testing.T) {
	unanswered := Result{
		Reason: v1alpha1.ReasonTimeout, Message: timedOut(stageDial).message, Symptom: fleet.SymptomNoAnswer,
	}
	hanging := Result{
		Reason: v1alpha1.ReasonTimeout, Message: timedOut(stageConnect).message, Symptom: fleet.SymptomOther,
	}
	j := seededJudge(fleet.Verdict{
		Health: fleet.Unhealthy, Reason: unanswered.Reason,
		Message: unanswered.Message + "; likely cause: a firewall",
	})

	by, at := rules{successThreshold: 1, failureThreshold: 3, minReport: time.Minute}, time.Unix(0, 0)
	for _, step := range []struct {
		what   string
		result Result
		report bool
	}{
		{"the failure from before a restart", unanswered, false},
		{"another symptom with the same reason", hanging, true},
		{"that symptom again", hanging, false},
		{"the first symptom again", unanswered, true},
	} {
		at = at.Add(time.Hour)
		if got := j.observe(step.result, at, by); got != step.report ||
			got && j.verdict.Symptom != step.result.Symptom {
			t.Errorf("%s: reported is %t, and the verdict is %+v", step.what, got, j.verdict)
		}
	}
}

func TestA403OfTheProxyIsToldFromOneOfTheSite(t *testing.T) {
	t.Parallel()
	const forbidden = "HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n"
	for name, c := range map[string]struct {
		url, response string
		want          fleet.Symptom
	}{
		"CONNECT": {"https://example.com/", forbidden, fleet.SymptomForbidden},
		"a page from egress-proxy": {
			"http://example.com/",
			forbidden + "Proxy-Status: egress-proxy; error=destination_ip_prohibited\r\n",
			fleet.SymptomForbidden,
		},
		"a page from Squid": {
			"http://example.com/", forbidden + "X-Squid-Error: ERR_ACCESS_DENIED 0\r\n", fleet.SymptomForbidden,
		},
		"a page from the site": {"http://example.com/", forbidden, fleet.SymptomOther},
	} {
		target := row{url: c.url, proxy: func(conn net.Conn) {
			if _, err := http.ReadRequest(bufio.NewReader(conn)); err == nil {
				io.WriteString(conn, c.response+"\r\n")
			}
		}}.target(t)
		if got := NewProber(ProberOptions{}).Probe(t.Context(), target); got.Symptom != c.want {
			t.Errorf("%s: got %+v, want the symptom %d", name, got, c.want)
		}
	}
}
