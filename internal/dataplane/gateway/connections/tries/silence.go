package tries

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/silence"
)

// noteSilence tells Runner.Silence if the try t has been sent, and its response is missing.
func (r *race) noteSilence(t *RoundTrip, overdue time.Duration, now time.Time) {
	if r.plan.ExpectsResponse && t.Step == quality.Waiting && !t.Exit.MayStaySilent() {
		r.o.Silence.Waiting(silence.Request{
			Site: t.site(), Namespace: t.Exit.Proxy().Namespace, Path: r.template.Path,
			Sent: t.entered[quality.Waiting], Overdue: overdue,
		}, now)
	}
}

func (t *RoundTrip) site() silence.Site {
	key := t.Exit.UsageKey()
	return silence.Site{Principal: key.Principal, Host: key.Target}
}
