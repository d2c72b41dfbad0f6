package report

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// probesTimeout keeps a failing store, which has the usage, from delaying the status for long.
const probesTimeout = 5 * time.Second

// ProbeTraffic is what the health checks have sent and received in the last day.
type ProbeTraffic struct {
	// Since is rounded down to a whole hour.
	Since time.Time `json:"since"`
	Bytes int64     `json:"bytes"`
	// Cost is an exact decimal number.
	Cost string `json:"cost"`
}

// ReadProbeTraffic returns nil if there was no probe, or if the API does not tell this user. It adds up
// a day of usage, so it is no part of ReadStatus, which notifications repeat every few seconds.
func ReadProbeTraffic(ctx context.Context, in *factory.Installation) *ProbeTraffic {
	c, err := in.API(ctx)
	if err != nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, probesTimeout)
	defer cancel()

	day, err := c.UsageReport(ctx, client.UsageByPrincipal, time.Now().Add(-24*time.Hour), time.Time{})
	if err != nil {
		return nil
	}

	for _, u := range day.Usage {
		if u.Key == usage.Probes {
			return &ProbeTraffic{Since: day.Since, Bytes: u.BytesUp + u.BytesDown, Cost: u.TrafficCost}
		}
	}
	return nil
}

func printProbeTraffic(w io.Writer, t *ProbeTraffic) {
	if t == nil {
		return
	}

	volume := fmt.Sprintf("%.1f MB", float64(t.Bytes)/1e6)
	if t.Bytes < 1e6 {
		volume = fmt.Sprintf("%.1f kB", float64(t.Bytes)/1e3)
	}
	fmt.Fprintf(w, "Probes      %s in the last day", volume)
	if cost, err := money.Parse(t.Cost); err == nil && cost > 0 {
		fmt.Fprint(w, ", at a cost of ", cost.Brief())
	}
	fmt.Fprintln(w)
}
