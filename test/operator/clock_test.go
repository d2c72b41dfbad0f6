package operator

import (
	"net/http"
	"net/http/httputil"
	"strings"
	"testing"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/wrongclock"
)

func TestClock_ADifferenceFromTheAPIServerIsInTheLogAndTheStatus(t *testing.T) {
	t.Parallel()
	link := newAPILink(t)
	forward := link.next.(*httputil.ReverseProxy)
	forward.Transport = wrongclock.Server{
		Next:  forward.Transport,
		Clock: wrongclock.Clock{WithTicker: clock.RealClock{}, Ahead: -20 * time.Minute},
	}

	x := &crawl{world: newWorld(t), providers: noProviders}
	x.env = link.env
	x.operator = x.startOperator()
	x.operator.eventually(t, "/v1/proxies", http.StatusOK)
	x.use(x.operator)

	eventually.True(t, "the warning", func() bool {
		return strings.Contains(x.operator.log.String(), "WARNING: the operator's clock differs from the API server's")
	})

	// A response that takes five seconds makes the difference look that much smaller.
	status, err := x.api.Status(t.Context())
	if err != nil || status.ClockAheadSeconds < 1194 || status.ClockAheadSeconds > 1200 {
		t.Errorf("the clock is said to be %d s ahead, want 1200: %v", status.ClockAheadSeconds, err)
	}
}
