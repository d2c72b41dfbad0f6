package urls

import (
	"hash/maphash"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// urlsToDoubtHeads is for how many URLs a GET must have worked after a failed HEAD, to show that
// the method has caused the failures.
const urlsToDoubtHeads = 3

// failingHeads finds out that a site does not support HEAD. Link checkers send one before each GET.
type failingHeads struct {
	// sign is how the site has rejected the last HEAD that was given up.
	sign site.Sign
	// gaveUp has the hashes of the last URLs whose HEAD has failed with the kind of rejection in sign.
	gaveUp []uint64
	// gotByGET counts the URLs that have worked after their HEAD had failed.
	gotByGET int
	// hasWorked says that the site has served a HEAD.
	hasWorked bool
}

// HeadIsUnsupported reports whether the method is why r has got that kind of rejection. The
// rejection then says nothing about its exit or its URL.
func (m *Memory) HeadIsUnsupported(r Request, sign site.Sign) bool {
	return r.IsHead && sign == m.heads.sign && m.heads.gotByGET >= urlsToDoubtHeads
}

// HeadIsUnproven reports whether the method may be why r has got that kind of rejection, because
// the site has served no HEAD so far.
func (m *Memory) HeadIsUnproven(r Request, sign site.Sign) bool {
	return mayBeMethod(r, sign) && !m.heads.hasWorked
}

// mayBeMethod reports whether HEAD may be the cause of that kind of rejection. A limit applies to
// every method.
func mayBeMethod(r Request, sign site.Sign) bool {
	return r.IsHead && sign.Outcome != site.Limited && !sign.HasRetryAfter
}

func hashOfURL(r Request) uint64 { return maphash.String(seed, r.Host+r.Path) }

// add takes a request that has failed for good.
func (h *failingHeads) add(r Request, sign site.Sign) {
	if !mayBeMethod(r, sign) {
		return
	}

	if sign != h.sign {
		*h = failingHeads{sign: sign, hasWorked: h.hasWorked}
	}
	h.gaveUp = keepLast(append(h.gaveUp, hashOfURL(r)), maxBadURLs)
}

func (h *failingHeads) served(r Request) {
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
