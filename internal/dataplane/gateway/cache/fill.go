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
	// request is as the client has sent it, without the cache's conditions.
	request *message.Request
	visitor visitor
	// done is nil unless other requests may be waiting for this fetch.
	done chan struct{}
	// isRecording says that a response's body feeds the fill, and ends it when it is closed.
	isRecording bool
	// content has its whole capacity taken from the store's quota.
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

// grow ends f if there is no room for that capacity.
func (f *fill) grow(capacity int) {
	if capacity > f.store.maxBody || !f.store.inTransit.Of(f.key.principal).Take(capacity-cap(f.content)) {
		f.end()
		return
	}
	f.content = append(make([]byte, 0, capacity), f.content...)
}

// keep stores e with the content, unless f has ended for lack of room.
func (f *fill) keep(e *entry, now time.Time) {
	if !f.ended {
		e.body = &body{content: bytes.Clone(f.content)} // without the spare capacity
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
