package gateway_test

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// rawHost is the name in the certificate of a raw site.
const rawHost = "example.com"

// rawRequest is a request at a site that writes its own bytes.
type rawRequest struct {
	*http.Request
	// head is exactly what has arrived.
	head string
	conn *tls.Conn
}

// newRawWeb returns a web with one exit, whose site on port 443 leaves everything after a request's
// head to respond. The function respond reports whether the connection stays open.
func newRawWeb(t *testing.T, respond func(rawRequest) bool) *web {
	w := newWeb(t, emptyPage)
	template := httptest.NewTLSServer(nil)
	template.Close()
	w.siteRoots.AddCert(template.Certificate())
	w.secure = servers.TCP(w, func(c net.Conn) { serveRaw(tls.Server(c, template.TLS), respond) })
	w.addExit("a")
	return w
}

func serveRaw(c *tls.Conn, respond func(rawRequest) bool) {
	defer c.Close()
	in := bufio.NewReader(c)
	for {
		var head strings.Builder
		for !strings.HasSuffix(head.String(), "\r\n\r\n") {
			line, err := in.ReadString('\n')
			if err != nil {
				return
			}
			head.WriteString(line)
		}

		// net/http decodes the body, but would reject many targets.
		line, fields, _ := strings.Cut(head.String(), "\r\n")
		method, _, _ := strings.Cut(line, " ")
		req, err := http.ReadRequest(bufio.NewReaderSize(io.MultiReader(strings.NewReader(method+
			" / HTTP/1.1\r\n"+fields), byteByByte{in}), 16))
		if err != nil || !respond(rawRequest{Request: req, head: head.String(), conn: c}) {
			return
		}
	}
}

// byteByByte keeps a buffer from reading ahead into the next request.
type byteByByte struct{ io.Reader }

func (r byteByByte) Read(p []byte) (int, error) {
	if len(p) <= 16 {
		p = p[:1]
	}
	return r.Reader.Read(p)
}

func (r rawRequest) reply(body string) bool {
	fmt.Fprintf(r.conn, "HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
	return true
}

func (g inspector) openRaw() *tunnel {
	return g.open(rawHost+":443", &tls.Config{ServerName: rawHost, RootCAs: g.web.trusted})
}

func TestOdd_PipelinedRequestsGetTheirResponsesInOrder(t *testing.T) {
	w := newRawWeb(t, func(r rawRequest) bool {
		body, _ := io.ReadAll(r.Body)
		return r.reply(r.head + string(body))
	})
	c := w.startInspector().openRaw()
	requests := []string{
		"GET /a HTTP/1.1\r\nHost: a\r\n\r\n",
		"POST /b HTTP/1.1\r\nHost: a\r\nContent-Length: 5\r\n\r\nhello",
		"OPTIONS * HTTP/1.1\r\nHost: a\r\nMax-Forwards: 0\r\n\r\n",
		"GET https://example.com/c#d HTTP/1.1\r\nHost: a\r\n\r\n",
	}
	io.WriteString(c.Conn, strings.Join(requests, ""))
	for _, request := range requests {
		w.want("what the site has got", text(c.next("GET")), request)
	}
}

func TestOdd_ARequestHeadMayHave64KiBAndOnlyOneLength(t *testing.T) {
	w := newRawWeb(t, func(r rawRequest) bool { return r.reply(fmt.Sprint(len(r.head))) })
	g := w.startInspector()
	cookie := func(headSize int) string {
		return "Host: a\r\nCookie: " +
			strings.Repeat("x", headSize-len("GET / HTTP/1.1\r\nHost: a\r\nCookie: \r\n\r\n")) + "\r\n"
	}
	w.want("the size at the site", text(g.openRaw().ask("GET", "/", cookie(64<<10))), "65536")
	w.want("one byte more", g.openRaw().ask("GET", "/", cookie(64<<10+1)).Status, "431 http_request_error")

	for _, lengths := range []string{
		"Content-Length: 1\r\nContent-Length: 2\r\n", "Content-Length: 1\r\nTransfer-Encoding: chunked\r\n",
	} {
		w.want(lengths, g.openRaw().ask("POST", "/", lengths).Status, "400 http_request_error")
	}
}

func TestOdd_WhatFollowsAResponseLateDoesNotSpoilTheNextRequest(t *testing.T) {
	w := newRawWeb(t, func(r rawRequest) bool {
		r.reply("page")
		io.ReadFull(r.conn, make([]byte, 1))
		io.WriteString(r.conn, "<!-- served in 0.1 s -->\n")
		io.Copy(io.Discard, r.conn)
		return false
	})
	g := w.startInspector()
	c := g.openRaw()
	for range 2 {
		w.want("the body", text(c.ask("GET", "/", "Host: a\r\n")), "page")
	}
	g.wantNoFailedTry()
}

func TestOdd_ASiteMayCloseAfterItsLastChunk(t *testing.T) {
	w := newRawWeb(t, func(r rawRequest) bool {
		io.WriteString(r.conn, "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4\r\npage\r\n0\r\n")
		return false
	})
	got := w.startInspector().crawler("").get("https://" + rawHost)
	w.want("the response", got.String()+" "+got.body, "200 1 page")
}

func TestOdd_AResponseMayComeBeforeTheBodyOfItsRequest(t *testing.T) {
	w := newRawWeb(t, func(r rawRequest) bool {
		io.WriteString(r.conn, "HTTP/1.1 413 Too Large\r\nContent-Length: 0\r\n\r\n")
		io.Copy(io.Discard, r.conn)
		return false
	})
	c := w.startInspector().openRaw()
	w.want("the status", c.ask("POST", "/", "Host: a\r\nContent-Length: 9000000\r\n").Status, "413 Too Large")
}
