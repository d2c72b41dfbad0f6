package retry

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
)

// maxSetbacks bounds the setbacks that one request remembers.
const maxSetbacks = 16

// doubts has the failed tries that count against their proxies once a later try shows that the site works.
type doubts struct{ exits.Doubts }

// update forgets the doubts that a try has settled, and adds that try if it is a setback itself.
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
