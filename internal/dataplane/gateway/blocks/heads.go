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
	// givenBack has the hashes of the last URLs whose HEAD has failed with sign. gotByGET counts those that have worked since.
	givenBack []uint64
	sign      site.Sign
	gotByGET  int
	// hasWorked says that the site has served a HEAD.
	hasWorked bool
}

func hashOfURL(r *Request) uint64 { return maphash.String(urlSeed, r.Origin.Host+r.Path) }

// mayBeMethod reports whether HEAD may be the cause of r. A limit applies to every method.
func (r *Case) mayBeMethod() bool {
	return r.IsHead && r.Sign.Outcome != site.Limited && !r.Sign.NamesEnd
}

// areDoubtful reports whether r gets no more than the usual tries, because no HEAD has worked so far.
func (h *failingHeads) areDoubtful(r *Case) bool { return r.mayBeMethod() && !h.hasWorked }

// add takes a request that has failed for good.
func (h *failingHeads) add(r *Case) {
	if !r.mayBeMethod() {
		return
	}
	if r.Sign != h.sign {
		*h = failingHeads{sign: r.Sign, hasWorked: h.hasWorked}
	}
	h.givenBack = append(h.givenBack, hashOfURL(&r.Request))
	h.givenBack = slices.Delete(h.givenBack, 0, max(len(h.givenBack)-maxBadURLs, 0))
}

func (h *failingHeads) served(r *Request) {
	if r.IsHead {
		*h = failingHeads{hasWorked: true}
	}
	if len(h.givenBack) == 0 {
		return
	}
	if i := slices.Index(h.givenBack, hashOfURL(r)); i >= 0 {
		h.givenBack = slices.Delete(h.givenBack, i, i+1)
		h.gotByGET++
	}
}

// explain reports whether the method is the cause of r, which then says nothing about its exit or its URL.
func (h *failingHeads) explain(r *Case) bool {
	return r.IsHead && r.Sign == h.sign && h.gotByGET >= urlsToDoubtHeads
}
