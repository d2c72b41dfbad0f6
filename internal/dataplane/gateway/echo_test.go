package gateway_test

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

const strongPassword = `S3cret/Pw+9"x`

// startFixedProxy returns a gateway whose only proxy has the user alice, and sends response to
// each request.
func startFixedProxy(t *testing.T, password, response string) *replica {
	l := servers.TCP(t, func(c net.Conn) {
		if _, err := http.ReadRequest(bufio.NewReader(c)); err == nil {
			io.WriteString(c, response)
		}
	})

	r := newRig(t)
	r.addProxy("a", func(p *fleet.Proxy) {
		p.Endpoint.Port = servers.Port(l)
		p.Credentials = &provider.Credentials{Username: "alice", Password: password}
	})
	return r.startGateway()
}

// plainResponse returns the whole response to a plain request as text.
func (g *replica) plainResponse(method string) string {
	resp := g.send(method+" http://shop.test/", g.credentials(""))
	defer resp.Conn.Close()

	var text strings.Builder
	fmt.Fprintln(&text, resp.Status, resp.Header)
	if method != http.MethodHead {
		_, err := io.Copy(&text, resp.Body)
		g.must(err)
	}
	return text.String()
}

func errorPage(head, body string) string {
	return fmt.Sprintf("HTTP/1.1 %s\r\nX-Kept: yes\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s", head, len(body), body)
}

func TestEcho_AnErrorPageDoesNotShowTheProxysPassword(t *testing.T) {
	t.Parallel()
	encode := func(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }
	var compressed bytes.Buffer
	w := gzip.NewWriter(&compressed)
	io.WriteString(w, "wrong: "+strongPassword)
	w.Close()

	for name, c := range map[string]struct{ method, password, response string }{
		"the reason phrase":  {"GET", strongPassword, errorPage("403 Denied "+strongPassword, "")},
		"a field":            {"HEAD", strongPassword, errorPage("403 Denied\r\nX-Error: "+strongPassword, "")},
		"percent-encoding":   {"GET", strongPassword, errorPage("400 Bad", "p="+url.QueryEscape(strongPassword))},
		"Base64":             {"GET", strongPassword, errorPage("403 Denied", encode("as "+strongPassword))},
		"a compressed body":  {"GET", strongPassword, errorPage("403 Denied\r\nContent-Encoding: gzip", compressed.String())},
		"a weak login":       {"GET", "S3cret", errorPage("403 Denied alice:S3cret\r\nX-Error: S3cret", "body S3cret")},
		"a weak Basic login": {"GET", "S3cret", errorPage("403 Denied", "got "+encode("alice:S3cret"))},
		"a repeated request": {"GET", "S3cret", errorPage("400 Bad",
			"GET%20%2FYWxpY2U6%0D%0AProxy-Authorization%3A%20Basic%20"+encode("alice:S3cret"))},
		"two chunks": {"GET", strongPassword, "HTTP/1.1 403 Denied\r\nX-Kept: yes\r\nTransfer-Encoding: chunked\r\n\r\n" +
			"6\r\nS3cret\r\n7\r\n/Pw+9\"x\r\n0\r\n\r\n"},
	} {
		t.Run(name, func(t *testing.T) {
			got := startFixedProxy(t, c.password, c.response).plainResponse(c.method)

			status := strings.Fields(c.response)[1]
			if !strings.HasPrefix(got, status) || !strings.Contains(got, "X-Kept") {
				t.Errorf("the status or a harmless field is lost: %s", got)
			}
			isReplaced := c.method == http.MethodHead || strings.HasSuffix(got, "upstream proxy's credentials\n")
			if !isReplaced || strings.Contains(got, "S3cret") || strings.Contains(got, "gzip") {
				t.Errorf("the client got %s", got)
			}
		})
	}
}

func TestEcho_ASitesPageStaysAsItIs(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ password, status, body string }{
		"a short password":  {"1", "404 Gone Fishing", "page 1 of alice:12"},
		"a common password": {"password", "404 Gone Fishing", "Forgot your password?"},
		"a long word":       {"administrator", "404 Gone Fishing", "Ask the administrator."},
		"a list of guesses": {"hunter2", "404 Gone Fishing", "alice:hunter1 alice:hunter2 hunter2"},
		"no password":       {strongPassword, "404 Gone Fishing", "alice: not found"},
		"a normal page":     {strongPassword, "200 Fine", strongPassword},
	} {
		t.Run(name, func(t *testing.T) {
			got := startFixedProxy(t, c.password, errorPage(c.status, c.body)).plainResponse("GET")
			if !strings.HasPrefix(got, c.status) || !strings.HasSuffix(got, "\n"+c.body) {
				t.Errorf("the client got %s", got)
			}
		})
	}
}
