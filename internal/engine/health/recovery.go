package health

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// commonCauseTime is the longest time between two proxies becoming Unhealthy for which the same cause is
// assumed, such as a failure of the user's network. It allows for three probes at the default interval.
const commonCauseTime = 2 * time.Minute

// probeAfterRecovery is called when a proxy has recovered, and brings forward the probes of the
// proxies that have failed together with it. Their backoff would otherwise leave a crawl on a few
// exits for minutes. A proxy gets only one such probe each time that it becomes Unhealthy.
func (e *Engine) probeAfterRecovery(recovered *state) {
	if recovered.fellAt == never || recovered.rechecked {
		return
	}

	at := e.now()
	for _, st := range e.states {
		hasFailedToo := st.fellAt != never && (st.fellAt-recovered.fellAt).Abs() < commonCauseTime
		if !hasFailedToo || st.rechecked || st.paused || st.judge.verdict.Health != fleet.Unhealthy {
			continue
		}

		st.rechecked = true
		switch {
		case st.running != nil: // the running probe began before the recovery
			st.running.repeat = true
		case at < st.next:
			e.schedule(st, at)
			e.wakeFor(at)
			at += spreadPerProxy
		}
	}
}
