package retry

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
)

func TestPerRequest_APageIsPaidForAtMostTwice(t *testing.T) {
	paid := func(e played) played { return e.with(func(e *played) { e.PerRequest, e.Paid = true, true }) }
	checkStories(t, map[string]story{
		"a block page that the vendor bills": {
			page, 4, times(2, paid(blocked)), "retry, relay",
		},
		"a limit that ends within the wait": {
			page, 4, []played{paid(short)}, "retry in 1s",
		},
		"but not one that ends later": {
			page, 4, []played{paid(limited(time.Hour))}, "relay",
		},
		"a slow vendor gets its second try after the wait": {
			page, 4, []played{paid(blocked).after(90 * time.Second)}, "retry",
		},
		"a silent page gets no last resort": {
			page, 2, times(2, paid(silence)), "retry if free (unclear), fail http_response_timeout (unclear)",
		},
		"the vendor's limit uses up no try": {
			page, 4, append(times(5, paid(vendor(proxyspec.SiteLimited))), times(2, paid(vendor(proxyspec.NoExit)))...),
			"... retry (limit), retry in 1s (ID), fail no_exit (ID)",
		},
		"a broad crawl waits for no first page": {
			page, 4, []played{paid(blocked), paid(brief(deadHost))}, "retry, replay (unclear)",
		},
	})
}
