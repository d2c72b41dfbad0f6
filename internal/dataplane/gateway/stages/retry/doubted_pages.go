package retry

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
)

// doubtedPages records the responses to a request that were probably no pages (site.Doubt).
type doubtedPages struct {
	// doubt is that of the last of them.
	doubt site.Doubt
	tries []*exits.Try
}

// afterDoubtedPage tries another exit of the same tier. It asks for no verdict, so the response starts
// no pause, ban or purchase.
func (s *State) afterDoubtedPage(e *Event) Action {
	s.late.mayPass = false
	s.tries.charge(countedTries | statedTries)
	switch {
	case !s.mayRepeat():
		return stop(s.whyNotRepeated())
	case s.Binding != Unbound:
		return stop(stopDoubtKeepsExit)
	case s.left(usualTries) <= 0:
		return stop(stopNoTriesLeft)
	}

	s.noteResponse()
	s.need.Wait = exits.NoWait
	s.need.Tiers.Dearer = policy.Above(e.Tier)
	return Action{Step: Retry, Rule: retryDoubtedPage, Passed: true}
}

// noteDoubt records the last try if its response is doubted.
func (r *run) noteDoubt() {
	if doubt := r.last.Summary.Doubt; doubt != nil {
		r.state.doubted = doubtedPages{doubt: doubt, tries: with(r.state.doubted.tries, r.current)}
	}
}

// settleDoubt follows the end of the request. If another exit has got the real page, the exits that
// have not are avoided.
func (r *run) settleDoubt() {
	d := &r.state.doubted
	if d.doubt == nil || r.last.Fault != nil || !d.doubt.Settle(r.last.Summary, r.req.Responses > 1) {
		return
	}
	for _, t := range d.tries {
		if !t.SharesExit(r.current) {
			t.AvoidExit()
		}
	}
}
