package upstream_test

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// scripted is a connection to a proxy that sends a fixed response, whatever it is asked.
type scripted struct{ net.Conn }

func (scripted) Write(p []byte) (int, error) { return len(p), nil }

func responding(response string) *wire.Conn { return wire.New(scripted{wire.Replay([]byte(response))}) }

func vendor(scheme string) *proxyspec.Proxy {
	return &proxyspec.Proxy{Scheme: scheme, Username: "user-SENTINEL",
		Password: "SENTINEL", Errors: []proxyspec.ErrorRule{
			{Meaning: "AddedLater", Match: site.Match{Status: []int{500}}},
			{
				Meaning: proxyspec.Exhausted,
				Match: site.Match{
					Status: []int{407}, Header: &site.HeaderMatch{Name: "X-Error", Contains: "traffic limit"},
				},
			},
			{Meaning: proxyspec.Exhausted, Match: site.Match{Status: []int{402}}},
			{Meaning: proxyspec.Exhausted, Match: site.Match{BodyContains: "Guthaben\nüberschritten"}},
			{Meaning: proxyspec.SiteProhibited, Match: site.Match{Header: &site.HeaderMatch{Name: "X-Policy"}}},
			{Meaning: proxyspec.SiteProhibited, ReasonContains: "not allowed"},
			{Meaning: proxyspec.NoExit, Match: site.Match{Status: []int{502}}},
		}}
}

// describe returns the meaning and the reason of a vendor's error, and "" for any other error.
func describe(t *testing.T, err error) string {
	t.Helper()
	if text := fmt.Sprintf("%v %#v", err, err); strings.Contains(text, "SENTINEL") {
		t.Errorf("the error repeats the response or the credentials: %s", text)
	}
	if e, ok := errors.AsType[*proxyspec.VendorError](err); ok {
		return string(e.Meaning) + ": " + e.Reason
	}
	return ""
}

func gzipped(text string) string {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	io.WriteString(w, text)
	w.Close()
	return b.String()
}

func TestVendorError_OverHTTP(t *testing.T) {
	const (
		body   = "SENTINEL Guthaben\nüberschritten SENTINEL"
		byBody = `Exhausted: status 400 and "Guthaben\n\u00fcberschritten"`
	)
	for name, tc := range map[string]struct {
		response, want string
		// tunnelOnly says that the response to a plain request can be the site's.
		tunnelOnly bool
	}{
		"status and header": {
			response: "407 SENTINEL\r\nx-error: SENTINEL Traffic Limit\r\n\r\nSENTINEL",
			want:     `Exhausted: status 407 and "X-Error: (hidden) Traffic Limit"`,
		},
		"another text":     {response: "407 No\r\nX-Error: wrong password SENTINEL\r\n\r\n"},
		"another status":   {response: "403 No\r\nX-Error: traffic limit\r\n\r\n"},
		"a proxy's status": {response: "402 SENTINEL\r\n\r\n", want: "Exhausted: status 402"},
		"any other status": {response: "502 SENTINEL\r\n\r\n", want: "NoExit: status 502", tunnelOnly: true},
		"the first match decides": {
			response: "502 No\r\nX-Policy: SENTINEL\r\n\r\n",
			want:     `SiteProhibited: status 502 and "X-Policy: (hidden)"`,
		},
		"reason phrase": {
			response: "403 SENTINEL Not Allowed\r\n\r\n",
			want:     `SiteProhibited: status 403 and "(hidden) Not Allowed"`,
		},
		"body": {response: "400 No\r\n\r\n" + body, want: byBody},
		"chunked body": {
			response: fmt.Sprintf("400 No\r\nTransfer-Encoding: chunked\r\n\r\nc\r\n%s\r\n%x\r\n%s\r\n0\r\n\r\n",
				body[:12], len(body)-12, body[12:]),
			want: byBody,
		},
		"compressed body":     {response: "400 No\r\nContent-Encoding: gzip\r\n\r\n" + gzipped(body), want: byBody},
		"text after the body": {response: "400 No\r\nContent-Length: 2\r\n\r\n" + body},
		"text after 64 KiB":   {response: "400 No\r\n\r\n" + strings.Repeat(".", site.BodyLimit) + body},
		"success":             {response: "200 Not Allowed\r\nX-Policy: 1\r\n\r\n" + body},
		"redirect":            {response: "302 Not Allowed\r\n\r\n"},
		"unknown meaning":     {response: "500 No\r\n\r\n"},
	} {
		t.Run(name, func(t *testing.T) {
			response, p := "HTTP/1.1 "+tc.response, vendor(proxyspec.HTTP)
			if got := describe(t, upstream.Tunnel(responding(response), p, "site.test:443", "")); got != tc.want {
				t.Errorf("CONNECT: got %q, want %q", got, tc.want)
			}
			if tc.tunnelOnly {
				tc.want = ""
			}

			c := responding(response)
			var head http1.Head
			if err := head.ReadResponse(c, http.MethodGet, upstream.MaxHeaderBytes); err != nil {
				t.Fatal(err)
			}
			if got := describe(t, p.Explain(&head.Head, upstream.ErrorBody(c, &head.Head))); got != tc.want {
				t.Errorf("GET: got %q, want %q", got, tc.want)
			}
			if rest, _ := io.ReadAll(c); string(rest) != response[head.Size:] {
				t.Errorf("Explain has left %d of the body's %d bytes", len(rest), len(response)-head.Size)
			}
		})
	}
}

func TestVendorError_OverSOCKS5(t *testing.T) {
	reply := func(code byte) string { return "\x05\x02\x01\x00\x05" + string(code) + "\x00\x03\x08SENTINEL\x00\x00" }
	const rejected = "\x05\x02\x01\x01"
	tunnel := func(p *proxyspec.Proxy, response string) error {
		return upstream.Tunnel(responding(response), p, "site.test:443", "")
	}
	p := vendor(proxyspec.SOCKS5)
	for code, want := range map[byte]string{
		2: `SiteProhibited: status 403 and "connection not allowed"`, 4: "NoExit: status 502",
	} {
		if got := describe(t, tunnel(p, reply(code))); got != want {
			t.Errorf("reply %d: got %q, want %q", code, got, want)
		}
	}

	for response, want := range map[string]error{
		reply(0): nil, rejected: upstream.ErrAuth, "HTTP/1.1 502 No\r\n\r\n": upstream.ErrNotSOCKS,
	} {
		if err := tunnel(p, response); !errors.Is(err, want) {
			t.Errorf("%q: got %v, want %v", response, err, want)
		}
	}

	if err := tunnel(p, reply(6)); !errors.As(err, new(*upstream.RefusedError)) {
		t.Errorf("a reply without a rule: got %v", err)
	}

	p.Errors = []proxyspec.ErrorRule{{Meaning: proxyspec.Exhausted, Match: site.Match{Status: []int{407}}}}
	if got := describe(t, tunnel(p, rejected)); got != "Exhausted: status 407" {
		t.Errorf("rejected credentials: got %q", got)
	}
}
