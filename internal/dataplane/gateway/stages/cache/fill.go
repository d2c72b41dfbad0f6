package cache

import (
	"bytes"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// fill collects the body of one fetch for the store. It belongs to the goroutine of its request.
type fill struct {
	store *store
	key   key
	// request is the request as the client sent it, without the conditional fields that the cache
	// adds.
	request *message.Request
	visitor visitor
	// done is closed when the fill ends. It is nil unless other requests may be waiting for this
	// fetch.
	done chan struct{}
	// isRecording says that a response's body is being copied into the fill, and that closing the
	// body will end the fill.
	isRecording bool
	// content is the body so far. Its whole capacity, and not only its length, counts against the
	// store's quota.
	content []byte
	ended   bool
}

// expect makes room for a body of that length, if the length is known.
func (f *fill) expect(length int64) {
	if length > 0 {
		f.grow(int(length))
	}
}

func (f *fill) append(content []byte) {
	if needed := len(f.content) + len(content); !f.ended && needed > cap(f.content) {
		f.grow(max(needed, min(2*cap(f.content), f.store.maxBody)))
	}
	if !f.ended {
		f.content = append(f.content, content...)
	}
}

// grow enlarges the buffer of f to that capacity. It ends f if there is no room.
func (f *fill) grow(capacity int) {
	if capacity > f.store.maxBody || !f.store.inTransit.Of(f.key.principal).Take(capacity-cap(f.content)) {
		f.end()
		return
	}
	f.content = append(make([]byte, 0, capacity), f.content...)
}

// keep stores the entry e with the collected body, unless f has ended for lack of room.
func (f *fill) keep(e *entry, now time.Time) {
	if !f.ended {
		e.body = &body{content: bytes.Clone(f.content)} // The copy has no spare capacity.
		f.store.put(f.key, e, now)
	}
}

// end gives the memory back, and lets the waiting requests go on. Further calls do nothing.
func (f *fill) end() {
	if f.ended {
		return
	}

	f.ended = true
	f.store.inTransit.Of(f.key.principal).Release(cap(f.content))
	f.content = nil
	if f.done != nil {
		f.store.endFetch(f.key)
		close(f.done)
	}
}
