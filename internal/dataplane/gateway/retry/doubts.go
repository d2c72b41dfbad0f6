package retry

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
)

// maxSetbacks limits how many setbacks (failed tries that may later count against their proxies)
// one request remembers.
const maxSetbacks = 16

// doubts holds the failed tries of a request whose cause is not known yet. They count against their
// proxies once a later try shows that the site works.
type doubts struct{ exits.Doubts }

// update takes the findings about the latest try. It forgets the earlier failed tries whose cause
// that try has settled, and adds the try itself if it is a setback, which may count against its
// proxy later.
func (d *doubts) update(found *exits.Findings) {
	if found.SuspectsSettled {
		d.forgetSuspects()
	}
	if found.SetbacksSettled {
		d.Setbacks = nil
	}
	d.addSetback(found.Setback)
}

func (d *doubts) addSetback(s exits.Setback) {
	if s.Try != nil && len(d.Setbacks) < maxSetbacks {
		d.Setbacks = with(d.Setbacks, s)
	}
}

func (d *doubts) addFailure(t *exits.Try, blame exits.Blame) {
	switch blame {
	case exits.BlameUnclear, exits.BlameSuspected:
		d.Suspects = with(d.Suspects, t)
	case exits.BlameCertificate:
		d.Untrusted = with(d.Untrusted, t)
	default:
	}
}

func (d *doubts) forgetSuspects() {
	d.Suspects = nil
	d.Untrusted = nil
}
