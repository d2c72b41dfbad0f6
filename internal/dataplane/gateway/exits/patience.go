package exits

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/breadth"
)

// Patience decides on the late tries of a rejected request. It is zero if the Site has turned learning
// off.
type Patience struct {
	// Lasts is for how long after its first rejection the request may be tried.
	Lasts time.Duration
	// HitsWorkingURLs says that the same kind of rejection has lately meant a limit or chance.
	HitsWorkingURLs bool
	// Rejections counts the rejected tries of the whole crawl, including this one.
	Rejections int
}

// Patience counts the rejection of t, which was of that sort, and returns the patience with its request.
func (t *Try) Patience(trouble breadth.Trouble, sign site.Sign) Patience {
	t.m.mu.Lock()
	defer t.m.mu.Unlock()
	if !t.Site().Learns() {
		return Patience{}
	}

	crawled := t.request().crawled
	return Patience{
		Lasts:           crawled.Patience(trouble),
		HitsWorkingURLs: t.known().HitsWorkingURLs(sign, t.m.o.Clock.Now()),
		Rejections:      crawled.CountRejection(),
	}
}

// AddPatience adds d to the patience of the request's crawl. d is negative after a wait in vain.
func (s *Search) AddPatience(trouble breadth.Trouble, d time.Duration) {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	s.request.crawled.AddPatience(trouble, d)
}
