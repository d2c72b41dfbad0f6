package http2_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	framing "golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http2"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// The tests of this package run in simulated time, and fail if a goroutine of a connection outlives
// them.

func simulate(t *testing.T, name string, f func(*testing.T)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, f) })
}

func want[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

// peer is a client or a site that writes its own frames.
type peer struct {
	*framing.Framer
	conn net.Conn
	// delay is the time that the peer waits after each frame that it has read.
	delay atomic.Int64

	mu sync.Mutex
	// endings has the RST_STREAM and GOAWAY frames that have arrived, and "closed" at the end.
	// content counts the bytes of DATA.
	endings []string
	content int
	// increments sums the WINDOW_UPDATE frames of each stream.
	increments map[uint32]int
}

func newPeer(t *testing.T, conn net.Conn, preface int) *peer {
	p := &peer{Framer: framing.NewFramer(conn, conn), conn: conn, increments: map[uint32]int{}}
	p.AllowIllegalWrites = true
	t.Cleanup(func() { conn.Close() })

	go func() {
		io.CopyN(io.Discard, conn, int64(preface))
		for p.note(p.ReadFrame()) {
			if delay := time.Duration(p.delay.Load()); delay > 0 {
				select {
				case <-time.After(delay):
				case <-t.Context().Done():
				}
			}
		}
	}()
	return p
}

func (p *peer) note(f framing.Frame, err error) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	switch f := f.(type) {
	case nil:
		p.endings = append(p.endings, "closed")
	case *framing.RSTStreamFrame:
		p.endings = append(p.endings, fmt.Sprint(f.StreamID, ":", f.ErrCode))
	case *framing.GoAwayFrame:
		p.endings = append(p.endings, fmt.Sprint("GOAWAY:", f.ErrCode))
	case *framing.DataFrame:
		p.content += len(f.Data())
	case *framing.WindowUpdateFrame:
		p.increments[f.StreamID] += int(f.Increment)
	}
	return err == nil
}

func (p *peer) stopReading() { p.delay.Store(int64(24 * time.Hour)) }

// ending waits until nothing moves any more, and returns the last n endings.
func (p *peer) ending(n int) string {
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.Join(p.endings[max(len(p.endings)-n, 0):], " ")
}

// granted waits until nothing moves any more, and returns how much the window of a stream has been
// raised.
func (p *peer) granted(id uint32) int {
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.increments[id]
}

func encode(fields ...string) []byte {
	var block bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	for pair := range slices.Chunk(fields, 2) {
		encoder.WriteField(hpack.HeaderField{Name: pair[0], Value: pair[1], Sensitive: true})
	}
	return block.Bytes()
}

func (p *peer) headers(id uint32, last bool, fields ...string) error {
	return p.WriteHeaders(framing.HeadersFrameParam{
		StreamID: id, EndStream: last, EndHeaders: true, BlockFragment: encode(fields...),
	})
}

func request(method, path, authority string, fields ...string) []string {
	return append([]string{":method", method, ":scheme", "https", ":authority", authority, ":path", path}, fields...)
}

var get, post = request("GET", "/", "a"), request("POST", "/", "a")

// newClient returns a client of a Server.
func newClient(t *testing.T, handle func(*http2.Exchange)) (*peer, *http2.Server) {
	return newClientWith(t, http2.ServerOptions{Handle: handle, Memory: newMemory()})
}

func newMemory() fair.Account {
	return (&fair.Quota{Limit: 128 << 20, Shared: func() bool { return false }}).Of("")
}

func newWorkers(t *testing.T) *http2.Workers {
	workers := &http2.Workers{}
	t.Cleanup(workers.Stop)
	return workers
}

func newClientWith(t *testing.T, o http2.ServerOptions) (*peer, *http2.Server) {
	o.Mirror = &message.Mirror{}
	o.MaxHeaderBytes = 64 << 10
	o.Busy = func(bool) {}
	o.Workers = newWorkers(t)
	ours, theirs := net.Pipe()
	server := http2.NewServer(wire.New(ours), o)
	go func() {
		defer ours.Close()
		server.Serve()
	}()

	p := newPeer(t, theirs, 0)
	io.WriteString(theirs, framing.ClientPreface)
	p.WriteSettings(framing.Setting{ID: framing.SettingInitialWindowSize, Val: 1 << 30})
	p.WriteWindowUpdate(0, 1<<30)
	synctest.Wait()
	return p, server
}

func neverRespond(x *http2.Exchange) { <-x.Context.Done() }

func respondWith(size int) func(*http2.Exchange) {
	return func(x *http2.Exchange) {
		(&message.Buffer{Content: make([]byte, size)}).Stream(x.Respond(&message.Head{Status: http.StatusOK}, nil))
	}
}

// site is the peer of a Client.
type site struct {
	*peer
	t      *testing.T
	client *http2.Client
	socket *breakable
	// unclaimed counts the bytes that the Client has reported as those of no request.
	unclaimed atomic.Int64
}

// breakable is a socket that can fail to write while there is still data to read, as after the peer
// has closed it.
type breakable struct {
	net.Conn
	broken atomic.Bool
}

func (b *breakable) Write(p []byte) (int, error) {
	if b.broken.Load() {
		return 0, syscall.EPIPE
	}
	return b.Conn.Write(p)
}

// newSite returns a site to which the Client has granted that window for each stream.
func newSite(t *testing.T, window uint32) *site {
	var opening bytes.Buffer
	frames := framing.NewFramer(&opening, nil)
	frames.WriteSettings(framing.Setting{ID: framing.SettingInitialWindowSize, Val: window})
	frames.WriteWindowUpdate(0, 1<<30)
	ours, theirs := net.Pipe()
	socket := &breakable{Conn: ours}
	conn := wire.New(socket)
	s := &site{t: t, socket: socket, peer: newPeer(t, theirs, len(framing.ClientPreface))}
	s.client = http2.NewClient(conn, http2.ClientOptions{
		Mirror: &message.Mirror{Opening: opening.Bytes(), FirstStream: 1}, Memory: newMemory(), Workers: newWorkers(t),
		Unclaimed: func() {
			sent, received := conn.TakeTraffic()
			s.unclaimed.Add(sent + received)
		},
	})

	s.WriteSettings()
	synctest.Wait()
	return s
}

type result struct {
	*message.Response
	failed *message.RoundTripError
}

type noMeter struct{}

func (noMeter) Moved(int) {}

// send returns once the request waits for its response.
func (s *site) send(ctx context.Context, call *http2.Call) <-chan result {
	if call == nil {
		s.t.Fatalf("the connection takes no request after %q", s.ending(2))
	}

	done := make(chan result, 1)
	go func() {
		req := &message.Request{
			Method: http.MethodGet, Authority: "a", Path: "/", Client: message.NoClient{},
		}
		resp, failed := call.RoundTrip(ctx, req, http2.Hop{Meter: noMeter{}, Done: func(bool) {}})
		done <- result{resp, failed}
	}()

	synctest.Wait()
	return done
}

func (s *site) ask() <-chan result { return s.send(s.t.Context(), s.client.Reserve()) }

// read returns the size of the body, or the error.
func (r result) read() string {
	if r.failed != nil {
		return r.failed.Error()
	}
	defer r.Body.Close()

	var body message.Buffer
	if err := r.Body.Stream(&body); err != nil {
		return err.Error()
	}
	return fmt.Sprint(len(body.Content))
}
