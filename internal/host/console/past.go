package console

import (
	"context"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/attention"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	// pastEvents and pastHours bound what the page of a site shows of its past, which is read once
	// in pastPause.
	pastEvents, pastHours = 100, 48 * time.Hour
	pastPause             = 5 * time.Second
	pastRows              = 8
)

// siteHour is the usage of a site in one hour.
type siteHour struct {
	client.UsageCost
	Start time.Time
}

// Latency returns the mean of the inspected requests, in milliseconds.
func (h siteHour) Latency() int64 { return h.LatencyMillis / max(1, h.Results.Requests()) }

// pastFeeds have what outlasts a restart. The newest entries come first.
type pastFeeds struct {
	hours  *feed[[]siteHour]
	events *feed[[]attention.Event]
}

func (c *Console) newPastFeeds(host string) pastFeeds {
	return pastFeeds{
		hours: &feed[[]siteHour]{what: "hourly usage", leastPause: pastPause,
			fetch: func(ctx context.Context) ([]siteHour, error) {
				return c.listHours(ctx, host)
			}},
		events: &feed[[]attention.Event]{what: "conclusions", leastPause: pastPause,
			fetch: func(context.Context) ([]attention.Event, error) {
				return attention.ReadEvents(c.o.EventLogs, host, pastEvents)
			}},
	}
}

func (c *Console) listHours(ctx context.Context, host string) (hours []siteHour, _ error) {
	report, err := c.o.API.SiteUsageReport(ctx, host, client.UsageByHour, time.Now().Add(-pastHours), time.Time{})
	for _, u := range slices.Backward(report.Usage) {
		if start, err := time.Parse(time.RFC3339, u.Key); err == nil {
			hours = append(hours, siteHour{u, start})
		}
	}
	return hours, err
}
