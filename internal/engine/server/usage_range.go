package server

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	// maxReports bounds the usage reports that are computed concurrently. One principal may use
	// half of them.
	maxReports = 2
	// reportLife is how long a usage report is kept for the request for its next page.
	reportLife = time.Minute
)

// listUsageRange responds with a page of the long-term usage, which comes from the archive.
func (s *trafficRoutes) listUsageRange(x *exchange, r *http.Request, q usageQuery) {
	query := usage.Query{By: q.by, Principal: x.principal.observed(), Site: q.site, Since: q.since, Until: q.until}
	report := s.reports.take(x.principal.Name, query)
	if report == nil || q.from == "" {
		var failure *apiError
		if report, failure = s.addUp(r, x.principal.Name, query); failure != nil {
			x.Header().Set("Retry-After", retryAfter(time.Second))
			x.fail(failure)
			return
		}
	}

	keys, next := q.page(report.keys)
	if next != "" {
		s.reports.keep(x.principal.Name, report)
	}

	view := func(i int) any {
		f := report.Sums[keys[i]]
		return &client.UsageCost{
			Usage: usageViewOf(keys[i], f.Totals), LatencyMillis: f.LatencyMillis, Cache: cacheViewOf(f.Cache),
			Cost: f.Cost().String(), TrafficCost: f.TrafficCost.String(), HourlyCost: f.HourlyCost.String(),
		}
	}

	covered := fmt.Sprintf(`"since":%q,"until":%q`, report.Since.UTC().Format(time.RFC3339),
		report.Until.UTC().Format(time.RFC3339))
	s.lists.write(x, r, "usage", len(keys), view, next, covered)
}

func cacheViewOf(use gatewayapi.CacheUse) client.UsageCache {
	if use == (gatewayapi.CacheUse{}) {
		return client.UsageCache{}
	}
	return client.UsageCache{
		Hits: use.Hits, SavedBytes: use.SavedBytes, SavedCost: use.SavedCost.String(),
		AvoidableBytes: use.AvoidableBytes, AvoidableCost: use.AvoidableCost.String(),
	}
}

func (s *trafficRoutes) addUp(r *http.Request, principal string, q usage.Query) (*report, *apiError) {
	leave, ok := s.reports.adding.enter(r.Context(), principal, listPatience)
	if !ok {
		return nil, &apiError{
			http.StatusServiceUnavailable, "overloaded", "too many usage requests are in progress; retry later",
		}
	}
	defer leave()

	sums, err := s.o.Archive.Report(q)
	if err != nil {
		return nil, &apiError{
			http.StatusServiceUnavailable, "overloaded", err.Error() + "; check the lease store if this lasts",
		}
	}
	return &report{Report: sums, query: q, keys: slices.Sorted(maps.Keys(sums.Sums))}, nil
}

type report struct {
	usage.Report
	query usage.Query
	// keys has the keys of the report's sums, sorted.
	keys []string
}

// usageReports keeps each principal's last usage report while that report has further pages. Those
// pages then cost little, and show the same moment as the first page. If the report is gone, a page
// comes from a new report.
type usageReports struct {
	adding *slotLimiter

	mu   sync.Mutex
	kept map[string]*keptReport
}

type keptReport struct {
	report *report
	expiry *time.Timer
}

func newUsageReports() *usageReports {
	return &usageReports{adding: newSlotLimiter(maxReports), kept: map[string]*keptReport{}}
}

func (u *usageReports) keep(principal string, r *report) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.dropLocked(principal)
	u.kept[principal] = &keptReport{r, time.AfterFunc(reportLife, func() { u.take(principal, r.query) })}
}

// take removes and returns the principal's kept report if it was made for the query q, and returns
// nil otherwise.
func (u *usageReports) take(principal string, q usage.Query) *report {
	u.mu.Lock()
	defer u.mu.Unlock()
	k := u.kept[principal]
	if k == nil || k.report.query != q {
		return nil
	}
	u.dropLocked(principal)
	return k.report
}

func (u *usageReports) dropLocked(principal string) {
	if k := u.kept[principal]; k != nil {
		k.expiry.Stop()
		delete(u.kept, principal)
	}
}
