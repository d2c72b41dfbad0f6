package blocks

import (
	"hash/maphash"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// urlsToDoubtHeads is for how many URLs a GET must have worked after a failed HEAD.
const urlsToDoubtHeads = 3

// failingHeads finds out that a site does not support HEAD. Link checkers send one before each GET.
type failingHeads struct {
	// gaveUp has the hashes of the last URLs whose HEAD has failed with sign. gotByGET counts those that have worked since.
	gaveUp   []uint64
	sign     site.Sign
	gotByGET int
	// hasWorked says that the site has served a HEAD.
	hasWorked bool
}

func hashOfURL(r *Request) uint64 { return maphash.String(urlSeed, r.Origin.Host+r.Path) }

// mayBeMethod reports whether HEAD may be the cause of r. A limit applies to every method.
func (r *RejectedTry) mayBeMethod() bool {
	return r.IsHead && r.Sign.Outcome != site.Limited && !r.Sign.HasRetryAfter
}

// areDoubtful reports whether r gets no more than the usual tries, because no HEAD has worked so far.
func (h *failingHeads) areDoubtful(r *RejectedTry) bool { return r.mayBeMethod() && !h.hasWorked }

// add takes a request that has failed for good.
func (h *failingHeads) add(r *RejectedTry) {
	if !r.mayBeMethod() {
		return
	}
	if r.Sign != h.sign {
		*h = failingHeads{sign: r.Sign, hasWorked: h.hasWorked}
	}
	h.gaveUp = append(h.gaveUp, hashOfURL(&r.Request))
	h.gaveUp = slices.Delete(h.gaveUp, 0, max(len(h.gaveUp)-maxBadURLs, 0))
}

func (h *failingHeads) served(r *Request) {
	if r.IsHead {
		*h = failingHeads{hasWorked: true}
	}
	if len(h.gaveUp) == 0 {
		return
	}
	if i := slices.Index(h.gaveUp, hashOfURL(r)); i >= 0 {
		h.gaveUp = slices.Delete(h.gaveUp, i, i+1)
		h.gotByGET++
	}
}

// explain reports whether the method is the cause of r, which then says nothing about its exit or its URL.
func (h *failingHeads) explain(r *RejectedTry) bool {
	return r.IsHead && r.Sign == h.sign && h.gotByGET >= urlsToDoubtHeads
}
