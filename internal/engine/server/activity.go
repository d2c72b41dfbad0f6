package server

import (
	"bytes"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// maxSummaries bounds the activity summaries that are computed concurrently. One principal may use
// half of them.
const maxSummaries = 2

func (s *trafficRoutes) listActivity(x *exchange, r *http.Request) {
	q, failure := parseActivity(r.URL.RawQuery)
	if failure != nil {
		x.fail(failure)
		return
	}
	summary, ok := s.summarize(r, &x.principal, q.ActivityQuery)
	if !ok {
		failAsBusy(x)
		return
	}
	if q.wantsExits {
		summary.rows = s.withExits(r.Context(), &x.principal, summary.rows, q.Host)
	}

	total := bytes.NewBufferString(`"total":`)
	encode(total, summary.total)
	window := `"windowSeconds":` + strconv.FormatFloat(summary.window.Seconds(), 'f', 1, 64)
	rows := summary.rows
	s.lists.write(x, r, "activity", len(rows), func(i int) any {
		return rows[i]
	}, "", `"omitted":`+strconv.Itoa(summary.omitted), window, total.String())
}

// failAsBusy responds to a request that has got none of the slots for summaries.
func failAsBusy(x *exchange) {
	x.Header().Set("Retry-After", retryAfter(time.Second))
	x.fail(&apiError{
		http.StatusServiceUnavailable, "overloaded",
		"too many activity requests are in progress; retry later",
	})
}

// activityQuery has the parameters of a request for /v1/activity.
type activityQuery struct {
	usage.ActivityQuery
	// wantsExits says that the gateways must be asked which exits they can use for each site.
	wantsExits bool
}

func parseActivity(raw string) (q activityQuery, failure *apiError) {
	params, failure := parameters(raw, "", "by", "site", "limit", "exits")
	if failure != nil {
		return q, failure
	}

	q.By = usage.BySite
	if by, given := params["by"]; given {
		if q.By = usage.By(by); !slices.Contains([]usage.By{usage.BySite, usage.ByExit, usage.ByPrincipal}, q.By) {
			return q, invalid("by must be site, exit or principal")
		}
	}

	if host, given := params["site"]; given {
		if failure = target("site", host); failure != nil {
			return q, failure
		}
		q.Host = host
	}

	if value, given := params["exits"]; given {
		if value != "true" && value != "false" {
			return q, invalid("exits must be true or false")
		}
		q.wantsExits = value == "true" && q.By == usage.BySite
	}
	q.Limit, failure = pageLimit(params)
	return q, failure
}

// summaryView has the parts of the activity response that are made from a usage.Summary.
type summaryView struct {
	rows    []*client.ActivityRow
	total   *client.ActivityRow
	omitted int
	window  time.Duration
}

// summarize returns the activity summary for q. It returns false if too many other summaries are
// being computed.
func (s *trafficRoutes) summarize(r *http.Request, principal *Principal, q usage.ActivityQuery) (summaryView, bool) {
	leave, ok := s.summaries.enter(r.Context(), principal.Name, listPatience)
	if !ok {
		return summaryView{}, false
	}
	defer leave()

	q.Principal = principal.observed()
	q.PerHour = s.o.Archive.PerHour()
	var states siteStates
	switch {
	case q.By == usage.BySite:
		states = s.siteStatesOf(principal)
		states.paced = s.pacedSitesOf(principal)
		q.Waiting = states.hosts(q.Host)
		q.First = states.platformHosts(q.Host)
	case q.By == usage.ByExit && q.Host != "":
		q.Waiting = s.exitsInCooldown(principal, q.Host)
	}

	summary := s.o.Activity.Summary(q)
	rows := make([]*client.ActivityRow, len(summary.Rows))
	keys := make([]string, len(summary.Rows))
	for i, row := range summary.Rows {
		keys[i] = row.Key
		rows[i] = activityViewOf(row, summary.Window)
		if q.By == usage.BySite {
			rows[i].OnlyProxyAddress = s.listedAddress(principal, rows[i].OnlyProxy)
			rows[i].UnappliedSites = unappliedSites(row, s.o.Sites.Index())
		}

		if q.By == usage.ByExit {
			rows[i].Address = s.listedAddress(principal, row.Key)
		}
	}

	switch {
	case q.By == usage.BySite:
		states.describe(rows, s.o.Sites.Index(), s.o.Ledger.InCooldown(keys, principal.sees))
		s.pausedProxiesOf(principal, states.now).describe(rows, s.o.Sites.Index())
	case q.By == usage.ByExit && q.Host != "":
		s.describeExits(rows, principal, q.Host)
	}

	total := activityViewOf(&summary.Total, summary.Window)
	if q.Host == "" {
		total.Findings = firstOf(states.aboutCrawls, maxRowFindings)
	}
	return summaryView{rows: rows, total: total, omitted: summary.Omitted, window: summary.Window}, true
}

// exitsInCooldown returns up to maxLimit exits that have no traffic for host because of a cooldown.
// The exits are the keys of the map, and every value is 0.
func (s *trafficRoutes) exitsInCooldown(principal *Principal, host string) map[string]int {
	exits := map[string]int{}
	cooldowns, _ := s.o.Ledger.Cooldowns(lease.CooldownQuery{Keep: principal.sees, Target: host, Limit: maxLimit})
	for _, c := range cooldowns {
		exits[c.Proxy.Key.String()] = 0
	}
	return exits
}

// describeExits adds to the row of each exit the time at which its cooldown for host ends.
func (s *trafficRoutes) describeExits(rows []*client.ActivityRow, principal *Principal, host string) {
	listed := map[string]*client.ActivityRow{}
	for _, row := range rows {
		listed[row.Key] = row
	}

	// A proxy has at most one cooldown for each name that covers the host: the host itself, each
	// parent domain, and the name that stands for every target.
	names := len(slices.Collect(policy.Target{Host: host}.Names()))
	keep := func(p *fleet.Proxy) bool { return listed[p.Key.String()] != nil && principal.sees(p) }
	cooldowns, _ := s.o.Ledger.Cooldowns(lease.CooldownQuery{Keep: keep, Target: host, Limit: len(rows) * names})
	for _, c := range cooldowns {
		if row := listed[c.Proxy.Key.String()]; c.Until.After(row.CooldownUntil) {
			row.CooldownUntil = c.Until.UTC()
		}
	}
}
