//go:build unix

package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// must runs a command of epx, and returns its standard output.
func (r *runRig) must(t *testing.T, args ...string) []byte {
	t.Helper()
	cmd := r.epx(t.Context(), args...)
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("epx %q: %v", args, err)
	}
	return out
}

// catalogue lacks every third page. While it is broken, it lacks all pages once one above 10 has
// been asked for.
type catalogue struct{ isBroken, isDown atomic.Bool }

func (c *catalogue) serve(w http.ResponseWriter, r *http.Request) {
	if c.isBroken.Load() && numberOf(r) > 10 {
		c.isDown.Store(true)
	}
	w.Header().Set("Content-Type", "text/html")
	if c.isDown.Load() || numberOf(r)%3 == 0 {
		w.WriteHeader(http.StatusNotFound)
		io.WriteString(w, "<html><title>Not found</title><p>There is no such product.</p></html>")
		return
	}
	fmt.Fprintf(w, "<html><title>Product</title>%s</html>", strings.Repeat("<p>A fine product.</p>", 100))
}

// failOnce runs a crawl during an outage of the site, which then recovers.
func (c *catalogue) failOnce(t *testing.T, r *runRig, host string) {
	c.isBroken.Store(true)
	runCase{
		script: "curl -s 'https://" + host + "/[1-150]'", flags: "--max-lost 0",
		code: exit.TooManyLost, counts: `\d+ \d+ 0`, says: "probably one block page",
	}.check(t, r)
	c.isBroken.Store(false)
	c.isDown.Store(false)
}

//nolint:tparallel // The subtests share the limit on connections.
func TestRunUnattended_JudgesWhatHappensToItsGateway(t *testing.T) {
	tier.Standard(t)
	t.Parallel()
	var recovering, unbanned catalogue
	sites := map[string]http.HandlerFunc{
		"shop.test": respondWithStatus, "recovering.test": recovering.serve, "unbanned.test": unbanned.serve,
	}
	for n := range 12 {
		sites[fmt.Sprintf("shop%d.test", n)] = respondWithStatus
	}
	r := newRunRig(t, sites)
	r.inputs = append(r.inputs, "--gateway-arg=--max-connections-per-principal=8")
	r.serve(t)

	t.Run("true 404s are pages once the site has recovered", func(t *testing.T) {
		recovering.failOnce(t, r, "recovering.test")
		runCase{
			script: "curl -s 'https://recovering.test/[1-150]'", flags: "--max-lost 0 --min-pages 150",
			counts: "150 0 0", says: "50 of the pages had a 4xx",
		}.check(t, r)
	})
	t.Run("epx unban ends the finding", func(t *testing.T) {
		unbanned.failOnce(t, r, "unbanned.test")
		r.must(t, "unban", "--target", "unbanned.test")
		eventually.True(t, "a true 404 is no loss", func() bool {
			return r.run(t, "curl -s https://unbanned.test/3", "--attr", "plan=free").Lost.Count == 0
		})
	})
	t.Run("a connection is closed without a response", func(t *testing.T) {
		remote := *r
		remote.env = throughRelay(t, r, 3) // The stream is the first, and the first page has the second.
		runCase{
			script: "for n in 1 2 3; do curl -s https://shop.test/; done; true", flags: "--max-lost 0",
			code: exit.TooManyLost, counts: "2 1 0", says: "1 connection that could not reach the gateway",
		}.check(t, &remote)
	})
	t.Run("the token is deleted", func(t *testing.T) {
		r.must(t, "create", "token", "alice")
		script := "curl -s https://shop.test/; env -i EPX_DATA_DIR=$HOME/data $HOME/epx delete token alice; while :; do curl -s https://shop.test/; done"
		j := r.run(t, script, "--as", "alice", "--attr", "plan=free", "--give-up-after", "1h")
		if j.ExitCode != exit.GaveUp || j.Lost.Count == 0 ||
			!strings.Contains(j.notes, "its token was probably deleted") {
			t.Error(j)
		}
	})
	for name, gateway := range map[string][]string{"own gateway": r.inputs, "epx serve": nil} {
		t.Run("the gateway is full, "+name, func(t *testing.T) {
			// curl keeps its connection to each host open.
			const script = "curl -Z --parallel-max 12 --parallel-immediate -s 'https://shop[0-11].test/'; true"
			j := r.run(t, script, slices.Concat([]string{"--attr", "plan=free", "--max-lost", "0"}, gateway)...)
			if j.ExitCode != exit.TooManyLost || j.Lost.Count == 0 || !strings.Contains(j.notes, "found it full") {
				t.Error(j)
			}
		})
	}
}

// throughRelay returns the variables with which epx reaches the rig's gateway through a relay that
// closes the connection with that number.
func throughRelay(t *testing.T, r *runRig, dropped int64) []string {
	var env map[string]string
	if err := json.Unmarshal(r.must(t, "env", "-o", "json"), &env); err != nil {
		t.Fatal(err)
	}
	gateway, _ := url.Parse(env["EGRESS_GATEWAY"])
	var connections atomic.Int64
	relay := servers.TCP(t, func(c net.Conn) {
		defer c.Close()
		if connections.Add(1) == dropped {
			return
		}

		peer, err := net.Dial("tcp", gateway.Host)
		if err != nil {
			return
		}

		go func() {
			defer peer.Close()
			io.Copy(peer, c)
		}()
		io.Copy(c, peer)
	})

	api, _ := url.Parse(env["EGRESS_API"])
	front := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(p *httputil.ProxyRequest) {
			p.SetURL(api)
			p.Out.Header.Del("Accept-Encoding")
		},
		ModifyResponse: func(res *http.Response) error {
			body, err := io.ReadAll(res.Body)
			res.Body.Close()
			res.Body = io.NopCloser(bytes.NewReader(bytes.ReplaceAll(body,
				[]byte(gateway.Host), []byte(relay.Addr().String()))))
			res.Header.Del("Content-Length")
			return err
		},
	})
	t.Cleanup(front.Close)
	return []string{"EGRESS_API=" + front.URL, "DISCOVERY_TOKEN=" + env["DISCOVERY_TOKEN"]}
}

// checkAdviceFor401 accepts the 401 with a new Site, whose name sorts before that of the rig's.
func checkAdviceFor401(t *testing.T, r *runRig) {
	const script = "curl -s 'https://app.test/{,me?status=401&key=zzz}'"
	j := r.run(t, script, "--attr", "plan=free", "--max-lost", "0")
	if j.ExitCode != exit.TooManyLost ||
		!strings.Contains(j.notes, "lost first: https://app.test/me… (denied, 401)") ||
		strings.Contains(j.notes, "zzz") {
		t.Fatal(j)
	}
	if !strings.Contains(j.notes,
		"add the rule {match: {status: [401], pathPrefix: /me}, result: ok} in the Site ours") {
		t.Error(j)
	}

	r.must(t, "create", "site", "app.test", "--unauthorized-path", "/me")
	runCase{script: script, flags: "--max-lost 0 --min-pages 2", counts: "2 0 0"}.check(t, r)
}
