//go:build unix

package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

const listedPassword = "the-vendors-password-1"

// newVendorRig returns a rig with three proxies that have a password, and that answer every plain
// request themselves.
func newVendorRig(t *testing.T) *runRig {
	r := newRunRig(t, nil)
	var list strings.Builder
	for range 3 {
		vendor := servers.Site(t, servers.AnyPort, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "the page") })
		fmt.Fprintln(&list, strings.Replace(vendor, "//", "//customer:"+listedPassword+"@", 1))
	}
	r.inputs = []string{"--proxies", writeFile(t, r.dir, "list.txt", list.String()), "--probe-url", "http://probe.test/"}
	return r
}

// output returns the results of a command that must succeed.
func (r *runRig) output(t *testing.T, line string) string {
	t.Helper()
	cmd := r.epx(t.Context(), strings.Fields(line)...)
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("epx %s: %v", line, err)
	}
	return strings.TrimSpace(string(out))
}

// apiAs returns a function that sends "METHOD /path" with the token of a principal.
func (r *runRig) apiAs(t *testing.T, name string) func(request string) (status int, body string) {
	var env map[string]string
	if err := json.Unmarshal([]byte(r.output(t, "env -o json --as "+name)), &env); err != nil {
		t.Fatal(err)
	}

	return func(request string) (int, string) {
		method, path, _ := strings.Cut(request, " ")
		req, _ := http.NewRequestWithContext(t.Context(), method, env["EGRESS_API"]+path, nil)
		if method == http.MethodPost {
			req.Body = io.NopCloser(strings.NewReader("{}"))
		}
		req.Header.Set("Authorization", "Bearer "+env["DISCOVERY_TOKEN"])
		res, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		body, _ := io.ReadAll(res.Body)
		return res.StatusCode, string(body)
	}
}

func TestCreateToken_GivesProxyPasswordsOnlyWithLeases(t *testing.T) {
	t.Parallel()
	r := newVendorRig(t)
	r.serve(t)
	writeFile(t, filepath.Join(r.dir, "data"), "keys/tokens.yaml", "tokens: [{name: old, token: ABCDEFGHIJKLMNOPQRSTUVWXYZ}]")

	tests := map[string]func(*testing.T){}
	tests["a new token uses only the gateway"] = func(t *testing.T) {
		r.output(t, "create token alice --observer")
		alice := r.apiAs(t, "alice")
		if status, body := alice("POST /v1/leases"); status != http.StatusForbidden || !strings.Contains(body, "--leases") {
			t.Errorf("a request for a lease got %d %s", status, body)
		}

		gateway, _ := url.Parse(r.output(t, "url --as alice --session cart"))
		crawler := &http.Client{Transport: &http.Transport{Proxy: http.ProxyURL(gateway), DisableKeepAlives: true}}
		res, err := crawler.Get("http://shop.test/")
		if err != nil {
			t.Fatal(err)
		}
		if res.Body.Close(); res.StatusCode != http.StatusOK {
			t.Errorf("the gateway responded with %s", res.Status)
		}

		// The gateway's session is a lease of the principal.
		var session struct {
			LeaseID string
			Proxy   struct{ Name string }
		}
		if _, body := alice("GET /v1/sessions/cart"); json.Unmarshal([]byte(body), &session) != nil || session.LeaseID == "" {
			t.Fatalf("the session is %s", body)
		}
		if status, body := alice("POST /v1/leases/" + session.LeaseID + "/renew"); status != http.StatusForbidden {
			t.Errorf("a renewal got %d %s", status, body)
		}
		for _, path := range []string{
			"sessions/cart", "leases/" + session.LeaseID, "leases", "proxies", "proxies/default/" + session.Proxy.Name,
			"holders", "access", "status", "activity", "requests", "usage", "cooldowns", "sites", "budgets",
		} {
			if status, body := alice("GET /v1/" + path); status != http.StatusOK || strings.Contains(body, listedPassword) {
				t.Errorf("/v1/%s responded with %d %s", path, status, body)
			}
		}
	}

	tests["a token with --leases gets the password until --leases=false"] = func(t *testing.T) {
		r.output(t, "create token bob --leases")
		bob := r.apiAs(t, "bob")
		if status, body := bob("POST /v1/leases"); status != http.StatusCreated || !strings.Contains(body, listedPassword) {
			t.Errorf("a request for a lease got %d %s", status, body)
		}

		r.output(t, "create token bob --leases=false")
		eventually.True(t, "the token gets no lease", func() bool {
			status, _ := bob("POST /v1/leases")
			return status == http.StatusForbidden
		})
	}

	tests["a stored token keeps its leases when the command is repeated"] = func(t *testing.T) {
		r.output(t, "create token old --observer")
		r.output(t, "create token later") // This waits until the file has been read.
		if status, body := r.apiAs(t, "old")("POST /v1/leases"); status != http.StatusCreated || !strings.Contains(body, listedPassword) {
			t.Errorf("a request for a lease got %d %s", status, body)
		}
	}
	together(t, tests)
}
