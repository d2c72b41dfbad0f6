package health

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// refusedProbe fetches url through a proxy that responds with head, and quotes its refusal.
func refusedProbe(t *testing.T, url, head string) Result {
	l := servers.TCP(t, func(c net.Conn) {
		io.WriteString(c, "HTTP/1.1 "+head+"\r\nContent-Length: 0\r\n\r\n")
		io.Copy(io.Discard, c)
	})
	return NewProber(ProberOptions{QuotesRefusals: true}).Probe(t.Context(), Target{
		Endpoint:    fleet.Endpoint{Scheme: "http", Host: "127.0.0.1", Port: servers.Port(l)},
		Credentials: &provider.Credentials{Username: "customer", Password: "sentinel"},
		External:    true,
		Listed:      true,
		Probe:       v1alpha1.Probe{URL: url, Timeout: time.Minute},
	})
}

func TestQuote_AddsTheWordsOfAnErrorResponseOnlyToTheText(t *testing.T) {
	for _, c := range []struct{ url, head, want string }{
		{
			"https://probe.test/", "407 TRAFFIC_EXHAUSTED",
			`the proxy responded with 407 and says "TRAFFIC_EXHAUSTED"; if that is about the credentials, check its entry in the list`,
		},
		{
			"https://probe.test/", "503 NO_RAY",
			`the proxy rejected CONNECT with 503 Service Unavailable; the response says "NO_RAY"`,
		},
		{
			"http://probe.test/ip?key=0123456789", "403 Forbidden\r\nX-Error-Description: no access to /ip?key=0123456789",
			`the probe returned 403 Forbidden, expected any 2xx; the response says "X-Error-Description: no access to (hidden)"`,
		},
		{"http://probe.test/", "302 Elsewhere", "the probe returned 302 Found, expected any 2xx"},
	} {
		if r := refusedProbe(t, c.url, c.head); r.Text() != c.want || strings.Contains(r.Message, `"`) {
			t.Errorf("%q: got the text %s\nand the message %s\nwant %s", c.head, r.Text(), r.Message, c.want)
		}
	}
}

func TestQuote_IsBoundedAndPrintable(t *testing.T) {
	long := strings.Repeat("\u009b2J\u202e\xff\t", 1500)
	for _, url := range []string{"http://probe.test/", "https://probe.test/"} {
		r := refusedProbe(t, url, "407 "+long+"\r\nX-Error: "+long)
		isPrintable := !strings.ContainsFunc(r.Text(), func(r rune) bool { return r < ' ' || r > '~' })
		if len(r.Text()) > MaxMessageBytes || !isPrintable || !strings.Contains(r.Text(), `says "\u009b2J\u202e\xff `) {
			t.Errorf("%s: got %q", url, r.Text())
		}
	}
}

func TestQuote_ChangedWordsChangeNoStatus(t *testing.T) {
	for _, head := range []string{"407 Refused", "403 Refused"} {
		var results []Result
		for n := range 12 {
			results = append(results, refusedProbe(t, "https://probe.test/", fmt.Sprint(head, " request ", n)))
		}

		underTest(t, nil, func(r *rig) {
			probe := func(result Result) *fleet.Proxy {
				r.end(r.take(), result)
				after := r.store.Get(keyOf("a"))
				r.pass(2 * DefaultMinReportInterval)
				return after
			}
			r.store.Apply(proxy("a", func(p *fleet.Proxy) { p.Mode = v1alpha1.ModeExternal }))
			r.start()

			first := probe(results[0]).Failure()
			if second := probe(results[1]).Failure(); second != first || !strings.Contains(first.Message, "request 0") {
				r.t.Errorf("before a verdict, the failure %+v has become %+v", first, second)
			}

			unhealthy := probe(results[2])
			if !strings.Contains(unhealthy.Failure().Message, "request 2") {
				r.t.Errorf("the verdict lacks the proxy's words: %+v", unhealthy.Verdict)
			}
			r.heard()
			for _, result := range results[3:] {
				if now := probe(result); now != unhealthy {
					r.t.Errorf("the store has a new entry, with %+v", now.Failure())
				}
			}
			r.expect()
		})
	}
}
