// Package requestbody keeps the bodies of requests in memory, so that they can be sent again.
package requestbody

import (
	"net/http"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// MaxSize is the size in bytes of the largest request body that is kept.
const MaxSize = 1 << 20

// Store keeps request bodies in memory within a quota. It is safe for concurrent use.
type Store struct {
	memory  *fair.Quota
	timeout time.Duration
}

// NewStore returns a Store that waits at most timeout for a body to arrive, and keeps bodies only
// while the quota memory has room.
func NewStore(memory *fair.Quota, timeout time.Duration) *Store {
	return &Store{memory: memory, timeout: timeout}
}

// Buffer replaces the body of req by a message.Buffer, unless the body is too large, arrives too
// slowly or finds no room in memory. It returns the number of bytes that must be passed to Release
// once the request is over, even after an error. An error means that the client has garbled the
// body.
func (s *Store) Buffer(principal string, req *message.Request) (held int, _ error) {
	if _, buffered := req.Body.(*message.Buffer); buffered || req.Body == nil {
		dropExpectation(req)
		return 0, nil
	}

	size := int(min(req.Length, MaxSize+1))
	if size < 0 {
		size = MaxSize
	}
	if size > MaxSize || !s.memory.Of(principal).Take(size) {
		return 0, nil
	}

	if dropExpectation(req) && req.Inform != nil {
		if err := req.Inform(&message.Head{Status: http.StatusContinue, Reason: "Continue"}); err != nil {
			return size, err
		}
	}

	prefix := req.Body.Peek(MaxSize+1, s.timeout)
	if !prefix.Complete || len(prefix.Content) > MaxSize {
		return size, prefix.Err
	}

	body := &message.Buffer{Content: make([]byte, 0, len(prefix.Content))}
	if err := req.Body.Stream(body); err != nil {
		return size, err
	}

	req.Body.Close()
	req.Body = body
	s.Release(principal, size-len(body.Content))
	return len(body.Content), nil
}

// dropExpectation removes Expect: 100-continue, and reports whether req had it. If the field were
// sent, the site's interim response would reach the client, after which the gateway could no longer
// hide a failed try from the client.
func dropExpectation(req *message.Request) bool {
	before := len(req.Fields)
	req.Fields = slices.DeleteFunc(req.Fields, func(f message.Field) bool {
		return f.Is("Expect") && f.Lists("100-continue")
	})
	return len(req.Fields) < before
}

// Release gives back the memory that Buffer has reported as held.
func (s *Store) Release(principal string, held int) { s.memory.Of(principal).Release(held) }
