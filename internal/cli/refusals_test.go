//go:build unix

package cli

import (
	"bufio"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// vendorPassword has characters that percent-encoding changes.
const vendorPassword = "zzz%41/zzz+9"

// vendorRefusals follow the documented formats of DataImpulse, Oxylabs and Bright Data. Each mock
// adds an echo of the login in another encoding.
var vendorRefusals = []struct{ name, head, want string }{
	{
		"a reason phrase", "407 TRAFFIC_EXHAUSTED {plain}",
		`the proxy responded with 407 and says "TRAFFIC_EXHAUSTED (hidden)"`,
	},
	{
		"a description", "407 Proxy Authentication Required\r\nX-Error-Description: traffic limit reached for {percent}",
		`the proxy responded with 407 and says "X-Error-Description: traffic limit reached for (hidden)"`,
	},
	{
		"a code and a message",
		"502 Bad Gateway\r\nX-Brd-Err-Code: client_10100\r\nX-Brd-Err-Msg: Zone has reached usage limit, {header}",
		`; the response says "X-Brd-Err-Msg: Zone has reached usage limit, Basic (hidden)"`,
	},
}

// refusingVendor responds to each request with head, whose placeholders it fills from the request.
// It returns the line of a list, and counts the requests.
func refusingVendor(t *testing.T, head string) (entry string, requests *atomic.Int32) {
	requests = new(atomic.Int32)
	l := servers.TCP(t, func(c net.Conn) {
		r, err := http.ReadRequest(bufio.NewReader(c))
		if err != nil {
			return
		}

		header := r.Header.Get("Proxy-Authorization")
		login, _ := base64.StdEncoding.DecodeString(strings.TrimPrefix(header, "Basic "))
		_, password, _ := strings.Cut(string(login), ":")
		filled := strings.NewReplacer("{plain}", password, "{percent}", url.QueryEscape(password),
			"{header}", header, "{number}", fmt.Sprint(requests.Add(1))).Replace(head)
		io.WriteString(c, "HTTP/1.1 "+filled+"\r\nContent-Length: 0\r\n\r\n")
	})
	return l.Addr().String() + ":customer-acme:" + vendorPassword + "\n", requests
}

func wantQuoted(t *testing.T, output, want string) {
	t.Helper()
	if !strings.Contains(output, want) || strings.Contains(output, "rejected the credentials") {
		t.Errorf("want %s in place of a guess, but got\n%s", want, output)
	}
	if strings.Contains(output, "zzz") || strings.Contains(output, base64.StdEncoding.EncodeToString([]byte("customer-acm"))) {
		t.Errorf("the login shows in\n%s", output)
	}
}

func TestRefusal_CheckQuotesTheVendorWithoutThePassword(t *testing.T) {
	for _, c := range vendorRefusals {
		entry, _ := refusingVendor(t, c.head)
		for _, probeURL := range []string{"https://probe.test/", "http://probe.test/"} {
			code, out, notes := offline(t, entry, "check", "-", "--timeout=5m", "--probe-url", probeURL)
			wantQuoted(t, out+notes, c.want)
			if code != exit.Failed {
				t.Errorf("%s: got the exit code %d", c.name, code)
			}
		}
	}
}

func TestRefusal_RunQuotesTheVendorWithoutThePassword(t *testing.T) {
	tier.Standard(t)
	t.Parallel()
	rig := newRunRig(t, nil)
	working := strings.TrimPrefix(servers.Site(t, servers.AnyPort, func(http.ResponseWriter, *http.Request) {}), "http://")
	// The command ends once the API, which epx serve has too, shows the failure. Without a request,
	// there would be no summary.
	const awaitFailure = `curl -s http://shop.test/; until epx get proxies -o json | grep '"failure"'; do sleep 0.1; done`

	for _, c := range vendorRefusals {
		entry, _ := refusingVendor(t, c.head)
		list := writeFile(t, t.TempDir(), "list.txt", entry+working+":other:password\n")
		out, err := rig.epx(t.Context(), "run", "--proxies", list, "--probe-url=http://probe.test/",
			"--", "sh", "-c", awaitFailure).CombinedOutput()
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
		}
		wantQuoted(t, string(out), c.want)
		wantQuoted(t, string(out), strings.ReplaceAll(c.want, `"`, `\"`))
	}
}

func TestRefusal_CheckGroupsFailuresWhoseWordsDiffer(t *testing.T) {
	const entries, confirmations = 20, 4
	entry, requests := refusingVendor(t, "407 Refused request {number}")
	var list strings.Builder
	for n := range entries {
		list.WriteString(strings.Replace(entry, "acme", fmt.Sprint("acme", n), 1))
	}

	_, _, notes := offline(t, list.String(), "check", "-", "--timeout=5m", "--probe-url=https://probe.test/")
	if got := requests.Load(); got != entries+confirmations || !strings.Contains(notes, "Failures: 20 ProxyAuthFailed.") {
		t.Errorf("the vendor got %d requests, want one batch more than the entries; the totals are\n%s", got, notes)
	}
}

const forbiddingVendor = `{apiVersion: crawl.example.com/v1alpha1, kind: Proxy, metadata: {name: acme}, spec: {
  mode: External, endpoint: {host: 127.0.0.1, port: %d}, healthCheck: {url: "http://probe.test/"},
  rotating: {errors: [{match: {status: [403], header: {name: X-Error-Description}}, meaning: SiteProhibited}]}}}`

func TestRefusal_AVendorThatForbidsASiteIsNamedAndNotQuoted(t *testing.T) {
	tier.Standard(t)
	t.Parallel()
	vendor := servers.Unstarted(t, servers.AnyPort, func(w http.ResponseWriter, r *http.Request) {
		if r.Host == "bank.test" {
			w.Header().Set("X-Error-Description", "restricted target "+r.URL.String())
			w.WriteHeader(http.StatusForbidden)
		}
	})
	vendor.Start()
	rig := newRunRig(t, nil)
	objects := writeFile(t, rig.dir, "vendor.yaml", fmt.Sprintf(forbiddingVendor, servers.Port(vendor.Listener)))

	const script = `curl -s -o /dev/null http://bank.test/zzz
until epx status -o json | grep -q nextTrialAt; do sleep 0.1; done
epx status; echo ----; epx top`
	cmd := rig.epx(t.Context(), "run", "--inspect", "-f", objects, "--", "sh", "-c", script)
	var notes strings.Builder
	cmd.Stderr = &notes
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %s", err, &notes)
	}

	status, top, _ := strings.Cut(string(out), "----")
	for _, view := range []string{status, top} {
		if !strings.Contains(view, "bank.test: the vendor acme does not allow this site") {
			t.Errorf("the vendor is not named in\n%s", view)
		}
	}
	if all := string(out) + notes.String(); strings.Contains(all, "blocks") || strings.Contains(all, "zzz") {
		t.Errorf("the site is blamed, or the vendor is quoted:\n%s", all)
	}
}

func TestRefusal_RunNamesASiteThatTheProxiesRefuse(t *testing.T) {
	tier.Standard(t)
	t.Parallel()
	for _, status := range []int{http.StatusPaymentRequired, http.StatusForbidden} {
		var refusals atomic.Int32
		vendor := servers.Site(t, servers.AnyPort, func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.Method == http.MethodConnect:
				w.Header().Set("X-Error", "zzz")
				w.WriteHeader(status)
				refusals.Add(1)
			case r.URL.Path == "/refusals":
				fmt.Fprint(w, refusals.Load())
			}
		})
		list := writeFile(t, t.TempDir(), "list.txt", vendor+"\n")

		// The request may wait for another exit, so the client gives up soon after the refusal.
		script := `until curl -s -m 1 https://shop.test/; curl -s --noproxy '*' ` + vendor + `/refusals | grep -q '[1-9]'; do :; done`
		out, err := newRunRig(t, nil).epx(t.Context(), "run", "--proxies", list, "--probe-url=http://probe.test/",
			"--", "sh", "-c", script).CombinedOutput()

		want := fmt.Sprintf("epx: the proxies refuse shop.test with status %d; epx check LIST https://shop.test/ shows", status)
		if !strings.Contains(string(out), want) || strings.Contains(string(out), "zzz") {
			t.Errorf("want %q and no quote, but got %v and\n%s", want, err, out)
		}
	}
}
