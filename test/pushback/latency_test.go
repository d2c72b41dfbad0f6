package pushback_test

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func TestLatency_IncludesTheRequestsWhoseClientsHaveGivenUp(t *testing.T) {
	s := newSetup(0)
	s.listed = true
	s.pages = s.clients
	s.timeout = 2 * time.Second
	s.model = always(nil)
	s.pageTime = time.Minute

	inBubble(t, func(t *testing.T) {
		w := newWorld(t, *s)
		defer w.stop()
		w.crawl()
		sleep(w.Context(), 3*time.Second) // Wait for the next report.
		activity, err := w.client.Activity(w.Context(), client.ActivityQuery{})
		w.must(err)

		total := activity.Total
		if total.Failures != int64(s.pages) || total.Inspected == nil || total.Inspected.LatencyMillis < s.timeout.Milliseconds() {
			t.Errorf("%d requests have failed, and the inspected ones are %+v", total.Failures, total.Inspected)
		}
	})
}
