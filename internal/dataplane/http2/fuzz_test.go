package http2_test

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	framing "golang.org/x/net/http2"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http2"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// translate returns what a site that speaks HTTP/1.1 gets of one request. The client waits after
// each frame, so that all is passed on that can be.
func translate(t *testing.T, head []string, body string, trailer ...string) string {
	ours, theirs := net.Pipe()
	var received bytes.Buffer
	go io.Copy(&received, theirs)
	defer theirs.Close()

	p, _ := newClient(t, func(x *http2.Exchange) {
		req := &message.Request{Head: x.Head, Style: x.Style, Path: x.Head.Target, Client: message.NoClient{}}
		if x.TooLarge || req.IsTunnel() { // the front end refuses these
			return
		}
		if req.Length != 0 {
			req.Body = x.Body(nil)
		}
		http1.RoundTrip(x.Context, http2.ForHTTP1(req), http1.Hop{Conn: wire.New(ours)})
	})

	p.headers(1, body == "", head...)
	if body != "" {
		synctest.Wait()
		p.WriteData(1, len(trailer) == 0, []byte(body))
	}

	if len(trailer) > 0 {
		synctest.Wait()
		p.headers(1, true, trailer...)
	}
	synctest.Wait()
	return received.String()
}

const smuggled = "GET /admin HTTP/1.1\r\nHost: a\r\n\r\n"

func TestAMalformedHeadReachesNoSite(t *testing.T) {
	for _, head := range [][]string{
		request("GET / HTTP/1.1\r\nX:", "/", "a"), request("GET /admin", "/", "a"), request("", "/", "a"),
		request("GET", "/ HTTP/1.1", "a"), request("GET", "/\r\nX:", "a"),
		request("GET", "/\t", "a"), request("GET", "http://b/", "a"), request("GET", "*", "a"),
		request("GET", "/", "a\r\nX: y"), request("GET", "/", "a b"), request("GET", "/", "a/b"),
		request("GET", "/", "u@a"), request("GET", "/", "a", "host", "b"),
		request("GET", "/", "a", ":path", "/admin"), request("GET", "/", "a", "x", "y", ":protocol", "websocket"),
		request("GET", "/", "a", "x", "y\r\nZ: z"), request("GET", "/", "a", "x", "y\n"),
		request("GET", "/", "a", "x", "y\rz"), request("GET", "/", "a", "x", "y\x00"),
		request("GET", "/", "a", "x\r\ny", "z"), request("GET", "/", "a", "x: y", "z"),
		request("GET", "/", "a", " x", "y"), request("GET", "/", "a", "", "y"),
		request("GET", "/", "a", "transfer-encoding", "chunked"),
		request("GET", "/", "a", "Transfer-Encoding", "chunked"),
		request("GET", "/", "a", "transfer-encoding ", "chunked"),
		request("GET", "/", "a", "connection", "content-length"),
		request("GET", "/", "a", "upgrade", "h2c"),
		request("GET", "/", "a", "content-length", "5"), request("GET", "/", "a", "content-length", "-1"),
		request("GET", "/", "a", "content-length", "+0"),
		request("GET", "/", "a", "content-length", "0, 5"),
		request("GET", "/", "a", "content-length", "0", "content-length", "5"),
		request("GET", "/", "a", "content-length", "18446744073709551616"),
	} {
		synctest.Test(t, func(t *testing.T) { want(t, fmt.Sprintf("%q", head), translate(t, head, ""), "") })
	}
}

func TestABodyCannotBecomeAnotherRequest(t *testing.T) {
	const start, chunked = "POST / HTTP/1.1\r\nHost: a\r\n", "Transfer-Encoding: chunked\r\n\r\n1\r\nx\r\n"
	length := func(n string) []string { return request("POST", "/", "a", "content-length", n) }
	for name, c := range map[string]struct {
		head, trailer []string
		body, want    string
	}{
		"a length of zero":     {head: length("0"), body: smuggled, want: "Content-Length: 0\r\n\r\n"},
		"more than the length": {head: length("1"), body: "x" + smuggled, want: "Content-Length: 1\r\n\r\n"},
		"less than the length": {head: length("9"), body: "x", want: "Content-Length: 9\r\n\r\n"},
		"a last chunk in the body": {
			head: post, body: "0\r\n\r\n",
			want: "Transfer-Encoding: chunked\r\n\r\n5\r\n0\r\n\r\n\r\n0\r\n\r\n",
		},
		"a line break in a trailer": {
			head: post, body: "x", trailer: []string{"x", "y\r\n\r\n" + smuggled}, want: chunked,
		},
		"a path in a trailer": {head: post, body: "x", trailer: []string{":path", "/admin"}, want: chunked},
		"framing in a trailer": {
			head: post, body: "x", trailer: []string{"content-length", "5", "host", "b", "x", "y"},
			want: chunked + "0\r\nx: y\r\n\r\n",
		},
		"a trailer after a length": {
			head: length("1"), body: "x", trailer: []string{"x", "y"}, want: "Content-Length: 1\r\n\r\nx",
		},
	} {
		simulate(t, name, func(t *testing.T) {
			want(t, "the site has got", translate(t, c.head, c.body, c.trailer...), start+c.want)
		})
	}
}

// FuzzTranslation has net/http read what the site gets. That must be the client's request or its
// beginning, and nothing more.
func FuzzTranslation(f *testing.F) {
	f.Add("GET", "/", "a", "cookie", "a=1", "", "")
	f.Add("POST", "/p?q", "a:1", "content-length", "2", "xy", "")
	f.Add("POST", "/", "a", "content-length", "1", "x"+smuggled, "")
	f.Add("PUT", "/", "a", "te", "trailers", smuggled, "sum")
	f.Fuzz(func(t *testing.T, method, path, authority, name, value, body, trailerName string) {
		synctest.Test(t, func(t *testing.T) {
			var trailer []string
			if trailerName != "" && body != "" {
				trailer = []string{trailerName, value}
			}

			sent := translate(t, request(method, path, authority, name, value), body, trailer...)
			if sent == "" {
				return
			}

			line, fields, _ := strings.Cut(sent, "\r\n")
			want(t, "the request line",
				fmt.Sprintf("%q", strings.FieldsFunc(line, func(r rune) bool { return r <= ' ' })),
				fmt.Sprintf("%q", []string{method, path, "HTTP/1.1"}))

			// net/http rejects odd escapes in a path
			in := bufio.NewReaderSize(strings.NewReader("POST / HTTP/1.1\r\n"+fields), 64<<10)
			req, err := http.ReadRequest(in)
			if strings.ContainsFunc(value, isHarmlessControl) || err != nil && strings.EqualFold(name, "trailer") {
				// and also these
				return
			} else if err != nil {
				t.Fatalf("%q: %v", sent, err)
			}

			content, err := io.ReadAll(req.Body)
			rest, _ := io.ReadAll(in)
			if !strings.HasPrefix(body, string(content)) || len(rest) > 0 || req.Host != authority ||
				len(req.Header) > 3 || len(req.Trailer) > 1 && name != "trailer" ||
				err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
				t.Errorf("the site has got %q: %v", sent, err)
			}
		})
	})
}

func isHarmlessControl(r rune) bool {
	return r == 0x7f || r < ' ' && !strings.ContainsRune("\x00\t\r\n", r)
}

// addFrames seeds a fuzz test with a conversation that begins with head on stream 1.
func addFrames(f *testing.F, head ...string) {
	var out bytes.Buffer
	p := &peer{Framer: framing.NewFramer(&out, nil)}
	for _, write := range []func() error{
		func() error { return p.headers(1, false, head...) },
		func() error { return p.WriteDataPadded(1, false, []byte("body"), make([]byte, 3)) },
		func() error { return p.WriteSettings(framing.Setting{ID: framing.SettingInitialWindowSize, Val: 1}) },
		func() error { return p.WriteWindowUpdate(1, 10) },
		func() error { return p.headers(1, true, "sum", "1") },
		func() error {
			return p.WriteHeaders(framing.HeadersFrameParam{StreamID: 3, BlockFragment: encode(head...)})
		},
		func() error { return p.WriteContinuation(3, true, encode("content-length", "2")) },
		func() error { return p.WritePing(false, [8]byte{}) },
		func() error { return p.WriteRSTStream(3, framing.ErrCodeRefusedStream) },
		func() error { return (&site{peer: p}).push(1, 2) },
		func() error { return p.WriteGoAway(1, framing.ErrCodeNo, nil) },
	} {
		write()
		f.Add(bytes.Clone(out.Bytes()))
	}
}

// FuzzFramesOfAClient looks for panics, for goroutines that never end, and for bodies that differ
// from their length.
func FuzzFramesOfAClient(f *testing.F) {
	addFrames(f, post...)
	f.Fuzz(func(t *testing.T, frames []byte) {
		synctest.Test(t, func(t *testing.T) {
			p, _ := newClient(t, func(x *http2.Exchange) {
				var body message.Buffer
				if x.Body(nil).Stream(&body) != nil {
					return
				}
				if x.Head.Length >= 0 {
					want(t, "the size of the body", int64(len(body.Content)), x.Head.Length)
				}
				body.Stream(x.Respond(&message.Head{Status: http.StatusOK, Fields: x.Head.Fields}, nil))
			})

			p.conn.Write(frames)
			synctest.Wait()
		})
	})
}

// FuzzFramesOfASite looks for panics, and for goroutines that never end.
func FuzzFramesOfASite(f *testing.F) {
	addFrames(f, ":status", "200")
	addFrames(f, ":status", "103")
	f.Fuzz(func(t *testing.T, frames []byte) {
		synctest.Test(t, func(t *testing.T) {
			s := newSite(t, 100)
			responses := []<-chan result{s.ask(), s.ask()}
			s.conn.Write(frames)
			synctest.Wait()
			s.conn.Close()

			for _, response := range responses {
				r := <-response
				if r.failed != nil {
					want(t, "the reader has panicked", errors.Is(r.failed.Err, http2.ErrPanic), false)
					continue
				}

				var body message.Buffer
				err := r.Body.Stream(&body)
				r.Body.Close()
				want(t, "the reader has panicked", errors.Is(err, http2.ErrPanic), false)
			}
		})
	})
}
