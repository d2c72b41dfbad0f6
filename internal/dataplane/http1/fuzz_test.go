package http1

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

type stream struct {
	net.Conn
	in  io.Reader
	out bytes.Buffer
}

func (s *stream) Read(p []byte) (int, error)  { return s.in.Read(p) }
func (s *stream) Write(p []byte) (int, error) { return s.out.Write(p) }

type counter int

func (c *counter) Moved(n int) { *c += counter(n) }

// forward reads one message and returns it as a proxy would send it on, with a fixed start line,
// and the size of its content.
func forward(in io.Reader, request bool) (out string, content int, err error) {
	s := &stream{in: in}
	c, start := wire.New(s), "HTTP/1.1 200 OK\r\n"
	var h Head
	if request {
		start, err = "POST / HTTP/1.1\r\n", h.ReadRequest(c, 4096)
	} else if err = h.ReadResponse(c, "GET", 4096); h.Status < 200 || h.Status == 204 || h.Status == 304 {
		start = "HTTP/1.1 304 Not Modified\r\n"
	}

	if err != nil {
		return "", 0, err
	}

	var n counter
	body := Writer{Conn: c, Out: []byte(start), Meter: &n, Chunked: h.Length == message.Chunked}
	for _, f := range h.Fields {
		if f.Kind == message.EndToEnd || f.Kind == message.Framing {
			body.Out = f.Append(body.Out)
		}
	}

	body.Out = append(body.Out, "\r\n"...)
	err = (&Reader{Conn: c, Length: h.Length, Strict: request}).Stream(&body)
	return s.out.String(), int(n), err
}

// FuzzForward checks against net/http that whatever is forwarded is exactly one message with the
// same content, and that the result does not depend on how the input is split into reads.
func FuzzForward(f *testing.F) {
	for _, rest := range []string{
		"\r\n", "Content-Length: 2, 2\r\ncontent-length: 02\r\n\r\nabGET", "A: b\n c\nD : e\n\n",
		"Connection: a, Content-Length\r\nA: 1\r\nContent-Length: 1\r\n\r\nx",
		"Transfer-Encoding: chunked\r\n\r\n1;a=\"b\"\r\nx\r\n0\r\nA: b\r\nContent-Length: 1\r\n\r\nGET",
		"Transfer-Encoding: chunked\r\nContent-Length: 1\r\n\r\n0\r\n\r\n",
		"Transfer-Encoding : gzip,chunked\r\nContent-Length: x\r\r\n\r\n1\r\nx\r\n0\r\n",
		"Transfer-Encoding: identity\r\nA: b\rContent-Length: 2\r\nContent-Length:\r\n 1\r\n\r\nxy",
	} {
		f.Add("POST http://a/ HTTP/1.1\r\n"+rest, true)
		f.Add("HTTP/1.1 200 OK\r\n"+rest, false)
	}

	f.Fuzz(func(t *testing.T, in string, request bool) {
		out, content, err := forward(strings.NewReader(in), request)
		slow, _, slowErr := forward(iotest.OneByteReader(strings.NewReader(in)), request)
		if (err == nil) != (slowErr == nil) || err == nil && out != slow {
			t.Fatalf("whole: %q, %v; byte by byte: %q, %v", out, err, slow, slowErr)
		}
		if err != nil {
			return
		}

		head, _, _ := strings.Cut(strings.ToLower(out), "\r\n\r\n")
		if strings.Count(head, "\ncontent-length:")+strings.Count(head, "\ntransfer-encoding:") > 1 ||
			strings.Count(head, "\r") != strings.Count(head, "\r\n") {
			t.Fatalf("forwarded %q, which two programs could read differently", out)
		}

		r := bufio.NewReader(strings.NewReader(out))
		var body io.Reader
		if request {
			req, err := http.ReadRequest(r)
			if err != nil {
				return // a next hop that rejects the message is not misled by it
			}
			body = req.Body
		} else {
			resp, err := http.ReadResponse(r, nil)
			if err != nil {
				return
			}
			body = resp.Body
		}

		got, err := io.ReadAll(body)
		if rest, _ := io.ReadAll(r); err == nil && (len(got) != content || len(rest) > 0) ||
			err != nil && len(got) != content {
			t.Fatalf("forwarded %q with %d bytes of content; net/http reads %d, leaves %q and returns %v",
				out, content, len(got), rest, err)
		}
	})
}
