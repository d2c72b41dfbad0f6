package runs

import (
	"hash/maphash"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

const (
	// maxUnsent is the size of the largest request body that is read only for its hash, if no try
	// has sent it.
	maxUnsent = 64 << 10
	// unsentWait is how long the gateway waits for a request body that no try has sent, and that is
	// read only for its hash.
	unsentWait = time.Second
)

// hashOf returns the hash of a request body. It never returns 0, which stands for an unknown hash.
func hashOf(seed maphash.Seed, content []byte) uint64 { return maphash.Bytes(seed, content) | 1 }

// hashedBody hashes the body of a request while the body is relayed. It implements
// message.Rewinder.
type hashedBody struct {
	message.Body
	seed maphash.Seed
	// awaitsContinue says that the client sends the body only after an interim response.
	awaitsContinue bool
	// used says that the body has been streamed or closed.
	used atomic.Bool
	// sum is the hash of the body. It is 0 until the whole body has been seen.
	sum atomic.Uint64
	// size counts the bytes that the last call of Stream has relayed.
	size atomic.Int64
}

// Stream implements message.Body.
func (b *hashedBody) Stream(to message.Sink) error {
	b.used.Store(true)
	b.size.Store(0)
	sink := &hashingSink{Sink: to, body: b}
	sink.hash.SetSeed(b.seed)
	return b.Body.Stream(sink)
}

// Close implements message.Body.
func (b *hashedBody) Close() {
	b.used.Store(true)
	b.Body.Close()
}

// Rewind implements message.Rewinder.
func (b *hashedBody) Rewind() bool {
	inner, rewinds := b.Body.(message.Rewinder)
	return rewinds && inner.Rewind()
}

func (b *hashedBody) hashUnsent() {
	if b.used.Load() || b.awaitsContinue {
		return
	}
	if prefix := b.Peek(maxUnsent, unsentWait); prefix.Complete {
		b.sum.Store(hashOf(b.seed, prefix.Content))
	}
}

// hashingSink stores the size and the hash of a body in body. It implements message.SinkWrapper.
type hashingSink struct {
	message.Sink
	hash maphash.Hash
	body *hashedBody
}

// Append implements message.Sink.
func (s *hashingSink) Append(content []byte) {
	_, _ = s.hash.Write(content) // Writing to a hash never fails.
	s.body.size.Add(int64(len(content)))
	s.Sink.Append(content)
}

// End implements message.Sink.
func (s *hashingSink) End(trailer []message.Field) {
	s.body.sum.Store(s.hash.Sum64() | 1)
	s.Sink.End(trailer)
}

// Unwrap implements message.SinkWrapper.
func (s *hashingSink) Unwrap() message.Sink { return s.Sink }
