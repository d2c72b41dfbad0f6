package urls

import (
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
)

// maxDoubted bounds the requests that a site remembers as possibly forbidden.
const maxDoubted = 128

// Set holds the first few different requests of a run of rejections. It is bounded, because no rule
// needs a higher count. The zero value is empty.
type Set struct{ hashes []uint64 }

// Add adds r, unless the set has it already or is full.
func (s *Set) Add(r Request) {
	if hash := r.hash(); s.Len() < model.URLsWithoutControl && !slices.Contains(s.hashes, hash) {
		s.hashes = append(s.hashes, hash)
	}
}

// Len counts the requests.
func (s *Set) Len() int { return len(s.hashes) }

// Doubt takes requests that were refused through an exit which has worked since, in a crawl whose
// requests, such as POSTs, cannot routinely be repeated as control requests. The requests may be
// forbidden, so their further tries are no evidence against an exit.
func (m *Memory) Doubt(requests Set) {
	m.doubted = keepLast(append(m.doubted, requests.hashes...), maxDoubted)
}

// IsDoubted reports whether r was passed to Doubt.
func (m *Memory) IsDoubted(r Request) bool { return slices.Contains(m.doubted, r.hash()) }

// CountUndoubted counts the requests of the set that were not passed to Doubt.
func (m *Memory) CountUndoubted(requests Set) (n int) {
	for _, hash := range requests.hashes {
		if !slices.Contains(m.doubted, hash) {
			n++
		}
	}
	return n
}
