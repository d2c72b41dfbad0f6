package gateway

import (
	"hash/maphash"
	"sync/atomic"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

// rangedSlots is the number of slots in rangedURLs, which is far more than the number of downloads
// that run at once. If another URL overwrites a URL's slot, the only effect is that a download that
// is closed early counts as a failure.
const rangedSlots = 4096

// rangedURLs remembers, as hashes, the URLs for which a principal has recently sent a Range
// request. It is safe for concurrent use.
type rangedURLs struct {
	seed  maphash.Seed
	slots [rangedSlots]atomic.Uint64
}

func (r *rangedURLs) hash(req *pipeline.Request) uint64 {
	return maphash.Comparable(r.seed, [...]string{req.From.Principal, req.Address, req.Path})
}

func (r *rangedURLs) add(req *pipeline.Request) {
	url := r.hash(req)
	r.slots[url%rangedSlots].Store(url)
}

func (r *rangedURLs) has(req *pipeline.Request) bool {
	url := r.hash(req)
	return r.slots[url%rangedSlots].Load() == url
}
