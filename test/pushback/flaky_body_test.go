package pushback_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/test/audit"
	"github.com/egress-proxies/egress-proxies-operator/test/flakyproxy"
)

const (
	// versionField tells the client which version of a page it must get.
	versionField = "X-Version"
	// recordBytes is how much of a body arrives at once, as in TLS.
	recordBytes = 16 << 10
)

var errWrongBody = errors.New("the body differs from the original, or ends early without an error")

var letters = sync.OnceValue(func() []byte {
	text := make([]byte, 10*pageBytes)
	for i := range text {
		text[i] = 'a' + byte(rand.IntN(26))
	}
	return text
})

// pageContent returns the body of one version of a page. Two versions differ throughout, so that a
// body which joins parts of both matches neither.
func pageContent(path, version string) []byte {
	start := int(crc32.ChecksumIEEE([]byte(path+" "+version))) % (len(letters()) - pageBytes)
	return letters()[start : start+pageBytes : start+pageBytes]
}

// readPage reads the body, and returns its error, or errWrongBody if it is not the expected one.
// Only the pages of a world with flaky exits have content.
func (s *setup) readPage(path string, resp *message.Response) error {
	if s.flaky == nil {
		return resp.Body.Stream(&message.Buffer{})
	}

	got := &message.Buffer{Content: make([]byte, 0, pageBytes)}
	if err := resp.Body.Stream(got); err != nil {
		return err
	}

	version := resp.Find(versionField)
	if version == nil || !bytes.Equal(got.Content, pageContent(path, version.Value)) {
		return errWrongBody
	}
	return nil
}

// readPage is like setup.readPage, and also tells the auditor when the client has finished reading.
func (w *world) readPage(path string, resp *message.Response) error {
	defer w.sites.log.BodyEnded(valueOf(resp, audit.VisitField))
	return w.setup.readPage(path, resp)
}

// slowBody is a message.Body that arrives at the speed of its exit, and can break off or fall silent.
type slowBody struct {
	// open ends with the request's context, or when the stream is cut or the body is closed.
	open    context.Context
	stream  *stream
	user    transport.User
	exit    *flakyproxy.Exit
	fault   flakyproxy.ResponseFault
	silence time.Duration
	// keep makes the connection idle.
	keep    func()
	content []byte
	began   time.Time

	arrived atomic.Int64
	err     error
	peeked  *message.Prefix
	// streamed says that all of the body was read. Only then is the connection kept, as in package
	// http1.
	streamed atomic.Bool
}

func (b *slowBody) received() []byte { return b.content[:b.arrived.Load()] }

func (b *slowBody) complete() bool { return len(b.received()) == len(b.content) }

// receive waits for the next part of the body or for its error, unless ctx ends first.
func (b *slowBody) receive(ctx context.Context) {
	arrived := b.arrived.Load()
	next := min(arrived+recordBytes, int64(len(b.content)), b.fault.Limit)
	due := b.began.Add(b.exit.TransferTime(int(next)))
	if next == arrived && b.fault.Silent {
		due = due.Add(b.silence)
	}

	inTime := sleep(ctx, time.Until(due))
	switch {
	case b.open.Err() != nil:
		b.err = net.ErrClosed
	case !inTime:
	case next == arrived:
		b.err = io.ErrUnexpectedEOF
	default:
		b.arrived.Store(next)
		b.stream.received.Add(next - arrived)
		b.user.Received()
	}
}

func (b *slowBody) Peek(limit int, wait time.Duration) message.Prefix {
	if b.peeked != nil {
		return *b.peeked
	}

	ctx, cancel := context.WithTimeout(b.open, wait)
	defer cancel()
	for ctx.Err() == nil && b.err == nil && len(b.received()) < min(limit, len(b.content)) {
		b.receive(ctx)
	}

	b.peeked = &message.Prefix{Content: b.received(), Complete: b.complete(), Err: cmp.Or(b.err, b.open.Err())}
	return *b.peeked
}

func (b *slowBody) Stream(sink message.Sink) error {
	for sent := 0; ; b.receive(b.open) {
		if part := b.received()[sent:]; len(part) > 0 {
			sink.Begin(int64(len(part)))
			sink.Append(part)
			sent += len(part)
		}
		if b.complete() {
			b.streamed.Store(true)
			sink.End(nil)
			return sink.Flush()
		}

		if err := cmp.Or(sink.Flush(), b.err); err != nil {
			return err
		}
	}
}

func (b *slowBody) Close() {
	if b.streamed.Load() && b.open.Err() == nil {
		b.user.Detach(b.keep)
	}
	b.stream.Cut()
}
