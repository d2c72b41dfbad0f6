package retry

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
)

// maxSetbacks limits how many setbacks (failed tries that may later count against their proxies)
// one request remembers.
const maxSetbacks = 16

// updateDoubts takes the findings about the latest try. It forgets the earlier failed tries whose cause
// that try has settled, and adds the try itself if it is a setback, which may count against its
// proxy later.
func (h *history) updateDoubts(found *exits.Findings) {
	if found.SuspectsSettled {
		h.forgetSuspects()
	}
	if found.SetbacksSettled {
		h.Doubts.Setbacks = nil
	}
	h.addSetback(found.Setback)
}

func (h *history) addSetback(s exits.Setback) {
	if s.Try != nil && len(h.Doubts.Setbacks) < maxSetbacks {
		h.Doubts.Setbacks = with(h.Doubts.Setbacks, s)
	}
}

// addDoubt remembers a failed try whose cause is not known yet. It counts against its proxy once a
// later try shows that the site works.
func (h *history) addDoubt(t *exits.Try, blame exits.Blame) {
	switch blame {
	case exits.BlameUnclear, exits.BlameSuspected:
		h.Doubts.Suspects = with(h.Doubts.Suspects, t)
	case exits.BlameCertificate:
		h.Doubts.Untrusted = with(h.Doubts.Untrusted, t)
	default:
	}
}

func (h *history) forgetSuspects() {
	h.Doubts.Suspects = nil
	h.Doubts.Untrusted = nil
}
