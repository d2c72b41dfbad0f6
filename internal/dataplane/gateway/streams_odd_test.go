package gateway_test

import (
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"

	framing "golang.org/x/net/http2"
)

// oddLengths are fields with which an HTTP/2 site sends the content "page".
var oddLengths = [][]string{
	{"content-length", "2"}, {"content-length", "0"}, {"content-length", "900"},
	{"content-length", "four"}, {"content-length", "-1"},
	{"content-length", "4, 4"}, {"content-length", "4", "content-length", "5"},
}

// newOddLengthsWeb serves each of oddLengths at the path of its index, and home at any other.
func newOddLengthsWeb(t *testing.T, home string) *tlsWeb {
	return newFrameWeb(t, func(site frames, request *framing.MetaHeadersFrame, _ string) {
		fields, content := []string{"content-type", "text/html"}, home
		if i, err := strconv.Atoi(request.PseudoValue("path")[1:]); err == nil {
			fields, content = oddLengths[i], "page"
		}
		site.headers(request.StreamID, false, append([]string{":status", "200"}, fields...)...)
		site.WriteData(request.StreamID, true, []byte(content))
	})
}

func TestStreams_AResponseWithAWrongLengthIsLeftToTheClient(t *testing.T) {
	w := newOddLengthsWeb(t, "")
	c := w.startInspector().openFrames(",mirror")
	for i, fields := range oddLengths {
		w.want(fmt.Sprint(fields), c.get(uint32(2*i+1), fmt.Sprint("/", i)), "200 page")
	}
}

// oddLines are lines with which an HTTP/1.1 site sends the content "page".
var oddLines = []string{
	"X-Odd: a\x01b\xe4", "X-Odd: a\x7fb\xe4\x1b", "X-Odd: \x0ca\x00b\xe4", "X-Odd: a b\xe4\r\nTE: gzip",
}

// newOddLinesWeb is like newOddLengthsWeb, but serves oddLines.
func newOddLinesWeb(t *testing.T, home string) *web {
	return newRawWeb(t, func(r rawRequest) bool {
		line, content := "Content-Type: text/html", home
		if i, err := strconv.Atoi(strings.Fields(r.head)[1][1:]); err == nil {
			line, content = oddLines[i], "page"
		}
		fmt.Fprintf(r.conn, "HTTP/1.1 200 OK\r\n%s\r\nTransfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n%[1]s\r\n\r\n",
			line, len(content), content)
		return true
	})
}

func TestStreams_FieldsOfHTTP11BecomeValidInHTTP2(t *testing.T) {
	w := newOddLinesWeb(t, "home")
	c := w.startInspector().crawler(",mirror")
	for i, line := range oddLines {
		resp, err := c.Get(fmt.Sprint("https://", rawHost, "/", i))
		if err != nil {
			t.Errorf("%q: %v", line, err)
			continue
		}

		content, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		got := fmt.Sprint(resp.StatusCode, resp.Header["X-Odd"], resp.Header["Te"], string(content), err)
		w.want(strconv.Quote(line), got, fmt.Sprint(http.StatusOK, " [a b\xe4] []page<nil>"))
	}
}
