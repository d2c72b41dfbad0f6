package resume

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"sync"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/responsebody"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
)

// overlap is how many bytes before the point where a body broke off are fetched again and compared,
// because a proxy or a cache can send other bytes than the head of its response says.
const overlap = 1024

var errMismatch = errors.New("the rest of the body does not fit its beginning")

// seam has the last bytes of a file that were passed to the client, and their position in the file.
// The next segment must have the same bytes at that position.
type seam struct {
	start   int64
	content []byte
}

// fits reports whether content, which begins at that position in the file, agrees with s wherever
// the two overlap.
func (s seam) fits(content []byte, position int64) bool {
	from := max(s.start, position)
	to := min(s.start+int64(len(s.content)), position+int64(len(content)))
	return from >= to || bytes.Equal(s.content[from-s.start:to-s.start], content[from-position:to-position])
}

// joiner joins the segments of one body, and passes them to the client's sink. It implements
// message.Sink. Any goroutine may call seam, sent, isTooLong and transfer.
type joiner struct {
	sink  message.Sink
	clock clock.PassiveClock
	// end is the position in the file after the last byte of the body. It is never reached if the
	// length is unknown.
	end int64

	mu sync.Mutex
	// delivered is the position up to which the file has been passed to the sink.
	delivered int64
	// tail has the last bytes before the position delivered.
	tail []byte
	// position is the position in the file that the current segment, the response being read, has
	// reached.
	position int64
	// expected has bytes that were already delivered, and that the response now being read must repeat.
	expected seam
	// mismatch says that the current segment differs from the bytes that were already delivered.
	mismatch bool
	meter    responsebody.Meter
	// page is set if the body is a page that is fetched again as a whole. Each segment must then
	// repeat all the bytes that the sink already has.
	page *comparison

	// complete says that End has been called on the sink.
	complete bool
	// sinkErr is the error that the sink has returned, if any.
	sinkErr error
}

// seam returns the last bytes that have been passed to the client, and their position in the file.
// A response that continues the body now would have to contain the same bytes at that position.
func (j *joiner) seam() seam {
	j.mu.Lock()
	defer j.mu.Unlock()
	return seam{start: j.delivered - int64(len(j.tail)), content: slices.Clone(j.tail)}
}

// sent returns the digest of the bytes of a page that have been passed to the sink.
func (j *joiner) sent() digest {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.page.sent
}

// isTooLong reports whether the body is a page of which more has been delivered than the gateway
// would hold in memory.
func (j *joiner) isTooLong() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.page != nil && j.delivered > responsebody.MaxSize
}

// switchTo makes s the current segment. It must be called before s is streamed.
func (j *joiner) switchTo(s *segment) {
	j.mu.Lock()
	defer j.mu.Unlock()

	j.position = s.start
	j.expected = s.seam
	j.mismatch = false
	j.meter = responsebody.NewMeter(j.end-s.start, j.clock.Now())
	if j.page != nil {
		j.page.restart()
	}
}

// transfer returns how much of the current segment has arrived, and how fast.
func (j *joiner) transfer() quality.Transfer {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.meter.Transfer(j.clock.Now())
}

// Begin implements message.Sink. It does nothing, so the client gets the content in the pieces in
// which it arrives.
func (*joiner) Begin(int64) {}

// Append implements message.Sink.
func (j *joiner) Append(content []byte) {
	if unseen := j.accept(content); len(unseen) > 0 {
		j.sink.Begin(int64(len(unseen)))
		j.sink.Append(unseen)
	}
}

// accept returns the part of content that the client does not have yet.
func (j *joiner) accept(content []byte) (unseen []byte) {
	j.mu.Lock()
	defer j.mu.Unlock()

	j.meter.Arrived(len(content), j.clock.Now())
	j.mismatch = j.mismatch || !j.expected.fits(content, j.position)
	if j.page != nil && !j.mismatch {
		j.mismatch = !j.page.add(content)
	}
	if j.mismatch {
		return nil
	}

	unseen = content[min(j.delivered-j.position, int64(len(content))):]
	j.position += int64(len(content))
	j.delivered += int64(len(unseen))
	if j.delivered < j.end {
		j.tail = append(j.tail, unseen[max(len(unseen)-overlap, 0):]...)
		j.tail = slices.Delete(j.tail, 0, max(len(j.tail)-overlap, 0))
	}
	return unseen
}

// End implements message.Sink.
func (j *joiner) End(trailer []message.Field) {
	endsPage := j.page != nil && !j.mismatch && j.position == j.delivered
	if j.delivered >= j.end || endsPage {
		j.complete = true
		j.sink.End(trailer)
	}
}

// Flush implements message.Sink.
func (j *joiner) Flush() error {
	if j.mismatch {
		return errMismatch
	}
	j.sinkErr = cmp.Or(j.sinkErr, j.sink.Flush())
	j.mu.Lock()
	defer j.mu.Unlock()
	j.meter.Await(j.clock.Now())
	return j.sinkErr
}
