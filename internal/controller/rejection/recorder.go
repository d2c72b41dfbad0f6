package rejection

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/events"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	// retryWithin is how long a rejection counts without a repeat. Controllers retry within 30
	// seconds, and provider checks within a minute by default, so an older write is no longer needed.
	retryWithin = 90 * time.Second
	// maxCurrent bounds the rejections that are kept. A policy that rejects more has one cause.
	maxCurrent = 100
)

// target is one kind of write to one object.
type target struct{ kind, namespace, name, write string }

type rejected struct {
	message       string
	since, latest time.Time
}

// Recorder is an event recorder that also knows which of the writes given to Report are still
// rejected. It is safe for concurrent use.
type Recorder struct {
	events.EventRecorder
	clock clock.PassiveClock

	mu      sync.Mutex
	current map[target]rejected
}

// NewRecorder returns a Recorder that passes its Events on to next.
func NewRecorder(next events.EventRecorder, c clock.PassiveClock) *Recorder {
	return &Recorder{EventRecorder: next, clock: c, current: map[target]rejected{}}
}

// update takes the result of a write. message is empty unless err is a rejection. Other errors, such
// as a timeout, do not show whether the write is allowed.
func (r *Recorder) update(t target, message string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	switch {
	case err == nil, apierrors.IsNotFound(err):
		delete(r.current, t)
	case message != "":
		now := r.clock.Now()
		r.expire(now)
		if before, known := r.current[t]; known {
			r.current[t] = rejected{message, before.since, now}
		} else if len(r.current) < maxCurrent {
			r.current[t] = rejected{message, now, now}
		}
	}
}

func (r *Recorder) expire(now time.Time) {
	maps.DeleteFunc(r.current, func(_ target, w rejected) bool { return now.Sub(w.latest) > retryWithin })
}

// Current returns the writes that are being rejected, the oldest first. It does not block.
func (r *Recorder) Current() (writes []client.RejectedWrite) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.expire(r.clock.Now())
	for t, w := range r.current {
		writes = append(writes, client.RejectedWrite{
			Kind: t.kind, Namespace: t.namespace, Name: t.name, Since: w.since, Error: w.message,
		})
	}
	slices.SortFunc(writes, func(a, b client.RejectedWrite) int {
		return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Name, b.Name))
	})
	return writes
}
