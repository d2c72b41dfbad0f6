package server

import (
	"math"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	// maxRowGroups bounds each list of proxy groups (pools, imported lists or single proxies) in
	// one row of the /v1/activity response.
	maxRowGroups = 8
	// maxRowFindings bounds the findings (the gateways' conclusions about a site) in one row of the
	// /v1/activity response. It also bounds the row's entries for waiting requests.
	maxRowFindings = 16
)

func activityViewOf(row *usage.ActivityRow, window time.Duration) *client.ActivityRow {
	served := float64(row.Connections) - float64(row.Failures) - float64(row.Results.Banned) - float64(row.Results.RateLimited)
	view := &client.ActivityRow{
		Key: row.Key, Requests: row.Connections, Failures: row.Failures,
		Refused: row.Refused, PerSecond: ratio(max(served, 0), window.Seconds()),
		BytesUp: row.BytesUp, BytesDown: row.BytesDown, Bans: row.Bans,
		CostPerHour: row.CostPerHour.String(), Inspected: inspectedViewOf(&row.Recent),
		OnlyProxy: row.OnlyProxy(), SessionMoves: movesViewOf(row.SessionMoves),
		BudgetRefusal: row.BudgetRefusal, ProxyRefusal: (*client.ProxyRefusal)(row.ProxyRefusal),
	}

	for _, use := range row.Groups[:min(len(row.Groups), maxRowGroups)] {
		view.Groups = append(view.Groups, groupViewOf(*use))
	}

	for _, rejection := range row.Rejections {
		view.Rejections = append(view.Rejections, client.Rejection(rejection))
	}
	return view
}

func movesViewOf(moves usage.SessionMoves) map[string]int64 {
	view := make(map[string]int64, len(moves))
	for cause, count := range moves {
		view[string(cause)] = count
	}
	return view
}

func inspectedViewOf(recent *usage.Recent) *client.InspectedActivity {
	r := recent.Results
	if r == (usage.Results{}) && recent.ServerErrors == 0 && recent.Controls == 0 && recent.InspectedFailures == 0 {
		return nil
	}

	ended := float64(r.OK) + float64(r.Banned) + float64(r.RateLimited)
	blocked := min(r.BlockedTries, r.Tries)
	limited := min(recent.RateLimitedTries, blocked)

	// A request whose body broke off counts as a failure, although it has had a response. That
	// response is counted neither as blocked nor as a page.
	failedAfterResponse := max(recent.ServerErrors, min(recent.Failures, r.Tries-blocked-r.OK))
	view := &client.InspectedActivity{
		OK: r.OK, Banned: r.Banned, RateLimited: r.RateLimited, Tries: r.Tries, Rule: recent.Rule,
		BannedShare:      ratio(float64(blocked-limited), float64(r.Tries)),
		RateLimitedShare: ratio(float64(limited), float64(r.Tries)),
		TriesPerRequest:  ratio(float64(r.Tries), ended+float64(failedAfterResponse)),
		Forbidden:        min(recent.Forbidden, r.Banned),
		ServerErrors:     min(recent.ServerErrors, recent.Failures),
		Controls:         recent.Controls,

		UnmirroredRefusals: recent.UnmirroredRefusals,
	}

	view.FetchMillis = int64(min(ratio(float64(recent.FetchMillis), ended), math.MaxInt32))
	if timed := ended + float64(recent.InspectedFailures); timed > 0 {
		total := float64(recent.LatencyMillis) + float64(recent.FailureLatencyMillis)
		view.LatencyMillis = int64(min(total/timed, math.MaxInt32))
	}
	return view
}

// ratio returns part / whole with four decimals, or 0 if whole is 0.
func ratio(part, whole float64) float64 {
	if whole == 0 {
		return 0
	}
	return math.Round(part/whole*1e4) / 1e4
}

func groupViewOf(use usage.GroupUse) client.GroupActivity {
	return client.GroupActivity{Group: use.Group, Tier: int(use.Tier), Rotating: use.Rotating, Requests: use.Requests}
}
