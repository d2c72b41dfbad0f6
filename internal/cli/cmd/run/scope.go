package run

import (
	"context"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/runapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/egressgateway"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// scope is the part of a gateway's work that is for one run. It is safe for concurrent use.
type scope interface {
	State() runapi.State
	HasHost(host string) bool
	HasFinding(*client.SiteFinding) bool
}

// wholeGateway is the scope of a run with a gateway of its own.
type wholeGateway struct{ *egressgateway.RunTracker }

// HasHost implements scope.
func (wholeGateway) HasHost(string) bool { return true }

// HasFinding implements scope.
func (wholeGateway) HasFinding(*client.SiteFinding) bool { return true }

func findingsIn(s scope, findings []client.SiteFinding) []client.SiteFinding {
	return slices.DeleteFunc(findings, func(f client.SiteFinding) bool { return !s.HasFinding(&f) })
}

// activityIn returns the recent activity of the run's sites. It returns none if the API fails,
// because its callers ask again.
func activityIn(ctx context.Context, s scope, c *client.Client) []client.ActivityRow {
	const mostRows = 1000
	activity, _ := c.Activity(ctx, client.ActivityQuery{Limit: mostRows})
	rows := slices.DeleteFunc(activity.Rows, func(row client.ActivityRow) bool { return !s.HasHost(row.Key) })
	for i := range rows {
		rows[i].Findings = findingsIn(s, rows[i].Findings)
	}
	return rows
}
