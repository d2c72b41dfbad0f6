// Package losses remembers which URLs the only client of a gateway has asked for and not got. It keeps whole URLs, whose queries can be
// secret, so only the gateway of epx run has a Ledger, and only that user's summary shows it.
package losses

import (
	"cmp"
	"hash/maphash"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// The limits keep a Ledger below about 100 MiB.
const (
	// MaxListed and MaxListedBytes bound the losses whose URLs are kept.
	MaxListed      = 100_000
	MaxListedBytes = 16 << 20
	// maxUnlisted bounds the further losses that are kept as hashes. Beyond it, each failed request counts, even if a retry succeeds.
	maxUnlisted = 1_000_000
)

// Progress counts the requests of the client. A request that a Site has refused ends as neither a page nor a failure.
type Progress struct {
	// Waiting requests have no response yet. Receiving counts the open tunnels and the good responses that are on their way to the client.
	Waiting, Receiving int64
	// Pages and Failures count the requests that have ended. A tunnel that was opened is no page.
	Pages, Failures int64
}

// Ledger is safe for concurrent use. Only Report takes long.
type Ledger struct {
	seed maphash.Seed

	mu          sync.Mutex
	progress    Progress
	listed      map[uint64]listing
	listedBytes int
	unlisted    map[uint64]struct{}
	// untracked counts the failures for which there was no room.
	untracked int64
}

type listing struct {
	Loss
	// order is the number of the URL's first failure.
	order int64
}

// NewLedger returns an empty Ledger.
func NewLedger() *Ledger {
	return &Ledger{seed: maphash.MakeSeed(), listed: map[uint64]listing{}, unlisted: map[uint64]struct{}{}}
}

// Request is a request that has begun. It is not safe for concurrent use.
type Request struct {
	ledger      *Ledger
	key         uint64
	method, url string
	isTunnel    bool
	receiving   bool
}

// Begin notes a request before its body is read. End must follow.
func (l *Ledger) Begin(m *message.Request) *Request {
	r := &Request{ledger: l, method: m.Method, url: urlOf(m), isTunnel: m.IsTunnel()}
	r.key = maphash.Comparable(l.seed, identity{method: r.method, url: r.url, body: l.hashBody(m)})
	l.mu.Lock()
	defer l.mu.Unlock()
	l.progress.Waiting++
	return r
}

// identity is what a retry has in common with its first request. The body tells the calls of an API with a single URL apart.
type identity struct {
	method, url string
	body        uint64
}

// hashBody returns 0 for a body that is still arriving.
func (l *Ledger) hashBody(m *message.Request) uint64 {
	if whole, ok := m.Body.(*message.Buffer); ok {
		return maphash.Bytes(l.seed, whole.Content)
	}
	return 0
}

// Respond notes the head of the site's response, or that the tunnel is open. It may be called once.
func (r *Request) Respond(e gatewayapi.Ending) {
	if causeOf(e) != "" {
		return
	}
	r.receiving = true
	r.ledger.mu.Lock()
	defer r.ledger.mu.Unlock()
	r.ledger.progress.Waiting--
	r.ledger.progress.Receiving++
}

// End notes what the client has got.
func (r *Request) End(e gatewayapi.Ending) {
	l := r.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	if r.receiving {
		l.progress.Receiving--
	} else {
		l.progress.Waiting--
	}
	switch cause := causeOf(e); {
	case gatewayapi.IsRefusal(e.Error): // An earlier failure, such as robots_unavailable, has turned out not to matter.
		l.remove(r.key)
	case cause != "":
		l.progress.Failures++
		l.add(r.key, Loss{URL: r.url, Method: r.method, Cause: cause, Status: e.Status, Error: e.Error})
	case r.isTunnel:
		l.remove(r.key)
	default:
		l.progress.Pages++
		l.remove(r.key)
	}
}

func (l *Ledger) add(key uint64, loss Loss) {
	earlier, isListed := l.listed[key]
	_, isUnlisted := l.unlisted[key]
	size := loss.size()
	switch {
	case isListed:
		loss.Method = earlier.Method
		l.listed[key] = listing{Loss: loss, order: earlier.order}
	case isUnlisted:
	case len(l.listed) < MaxListed && l.listedBytes+size <= MaxListedBytes:
		loss.Method = strings.Clone(loss.Method) // The original would keep the whole head of the request in memory.
		l.listed[key] = listing{Loss: loss, order: l.progress.Failures}
		l.listedBytes += size
	case len(l.unlisted) < maxUnlisted:
		l.unlisted[key] = struct{}{}
	default:
		l.untracked++
	}
}

func (l *Ledger) remove(key uint64) {
	earlier := l.listed[key]
	l.listedBytes -= earlier.size()
	delete(l.listed, key)
	delete(l.unlisted, key)
}

// Progress returns the counts so far.
func (l *Ledger) Progress() Progress {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.progress
}

// Report describes the URLs that are lost.
type Report struct {
	Count int64 `json:"count"`
	// Percent is the share of Count in the sum of Count and the pages that the client has got.
	Percent float64 `json:"percent"`
	// Unlisted is the part of Count that URLs lacks.
	Unlisted int64 `json:"unlisted"`
	// URLs are in the order of their first failures, and each has the cause of its last one.
	URLs []Loss `json:"urls"`
}

// Report returns the losses so far.
func (l *Ledger) Report() Report {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := Report{Unlisted: int64(len(l.unlisted)) + l.untracked, URLs: make([]Loss, 0, len(l.listed))}
	r.Count = int64(len(l.listed)) + r.Unlisted
	if r.Count > 0 {
		r.Percent = float64(100*r.Count) / float64(r.Count+l.progress.Pages)
	}
	for _, item := range slices.SortedFunc(maps.Values(l.listed), func(a, b listing) int { return cmp.Compare(a.order, b.order) }) {
		r.URLs = append(r.URLs, item.Loss)
	}
	return r
}
