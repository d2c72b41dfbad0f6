package gateway_test

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
)

// endWatcher notes whether TLS has read up to the end of the connection, which it does only if there
// is no close_notify.
type endWatcher struct {
	net.Conn
	sawEnd bool
}

func (c *endWatcher) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.sawEnd = c.sawEnd || errors.Is(err, io.EOF)
	return n, err
}

// fetchStrictly requests a page like wget, which trusts a body without framing only after close_notify.
func (g inspector) fetchStrictly(method string) (body string, isTrusted bool) {
	c := g.open(rawHost+":443", nil)
	end := &endWatcher{Conn: c.Conn}
	c.Conn = tls.Client(end, &tls.Config{ServerName: rawHost, RootCAs: g.web.trusted})
	c.in = bufio.NewReader(c.Conn)

	content, err := io.ReadAll(c.ask(method, "/", "Host: "+rawHost+"\r\n").Body)
	return string(content), err == nil && !end.sawEnd
}

func (r rawRequest) replyUnframed(fields, body string, closeNotify bool) bool {
	fmt.Fprintf(r.conn, "HTTP/1.1 200 OK\r\n%s\r\n\r\n%s", fields, body)
	if !closeNotify {
		r.conn.NetConn().Close()
	}
	return false
}

func gzipOfRandomText() string {
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	for range 100 {
		io.WriteString(z, rand.Text())
	}
	z.Close()
	return packed.String()
}

const (
	htmlField = "Content-Type: text/html"
	gzipField = htmlField + "\r\nContent-Encoding: gzip"
)

func TestUnframed_IsFetchedOnceAndTrustedOnlyIfItIsWhole(t *testing.T) {
	type reply struct {
		method, fields, body   string
		closeNotify, isTrusted bool
	}
	var current atomic.Pointer[reply]
	var fetches atomic.Int32
	w := newRawWeb(t, func(r rawRequest) bool {
		fetches.Add(1)
		c := current.Load()
		return r.replyUnframed(c.fields, c.body, c.closeNotify)
	})
	g := w.startInspector()

	long, huge := strings.Repeat("<p>text", 20_000), strings.Repeat("x", 3<<20)
	for name, c := range map[string]reply{
		"half a page":                   {"GET", htmlField, "<html><p>", false, false},
		"half a long page":              {"GET", htmlField, long, false, false},
		"half a download":               {"GET", "Content-Type: application/zip", huge, false, false},
		"half the response to a POST":   {"POST", htmlField, "<html><p>", false, false},
		"half a JSON document":          {"GET", "Content-Type: application/json", `{"a":{}`, false, false},
		"a page with close_notify":      {"GET", htmlField, "<html><p>", true, true},
		"a download with close_notify":  {"GET", "Content-Type: application/zip", huge, true, true},
		"a page with its closing tag":   {"GET", htmlField, long + "</HTML>\n<!-- 0.1 s -->", false, true},
		"a whole JSON document":         {"GET", "Content-Type: application/json", `{"a":{}}`, false, true},
		"a whole gzip stream":           {"GET", gzipField, gzipOfRandomText(), false, true},
		"gzip with a line break after":  {"GET", gzipField, gzipOfRandomText() + "\n", false, true},
		"plain text that claims a gzip": {"GET", gzipField, "<html><p>not compressed", true, true},
	} {
		current.Store(&c)
		body, isTrusted := g.fetchStrictly(c.method)
		w.want(name+": unchanged, trusted, fetches",
			fmt.Sprint(body == c.body, isTrusted, fetches.Swap(0)), fmt.Sprint(true, c.isTrusted, 1))
	}
}

func TestUnframed_ATruncatedGzipStreamIsFetchedAgain(t *testing.T) {
	t.Parallel()
	packed := gzipOfRandomText()
	for _, closeNotify := range []bool{false, true} {
		t.Run(fmt.Sprint("close_notify ", closeNotify), func(t *testing.T) {
			var fetches atomic.Int32
			w := newRawWeb(t, func(r rawRequest) bool {
				if fetches.Add(1) == 1 {
					return r.replyUnframed(gzipField, packed[:len(packed)/2], closeNotify)
				}
				return r.replyUnframed(gzipField, packed, closeNotify)
			})
			body, isTrusted := w.startInspector().fetchStrictly("GET")
			w.want("whole, trusted, fetches", fmt.Sprint(body == packed, isTrusted, fetches.Load()), "true true 2")
		})
	}
}
