package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// A wait of longWait seconds needs attention. A crawl without pages stands still after stillWait,
// which the short pauses for a dead host do not reach.
const longWait, stillWait = 10, 5

// Waiting counts the requests of a site that wait for their turn or for anything else.
func Waiting(row *client.ActivityRow) (requests int64) {
	for _, p := range row.Pacing {
		requests += p.Waiting
	}
	for _, w := range row.Waiting {
		requests += w.Requests
	}
	return requests
}

// WhyWaiting describes the site for which most requests are queued. It is empty if the gateways
// hold no request back. shorten is as in Describe.
func WhyWaiting(sites []client.ActivityRow, shorten func(string) string) string {
	queued := slices.DeleteFunc(slices.Clone(sites), func(row client.ActivityRow) bool { return Waiting(&row) == 0 })
	if len(queued) == 0 {
		return ""
	}

	row := slices.MaxFunc(queued, func(a, b client.ActivityRow) int { return cmp.Compare(Waiting(&a), Waiting(&b)) })
	d := describer{row: &row, shorten: shorten}
	whole := Describe(&row, shorten)
	site := Site{
		Host:       row.Key,
		ofPlatform: whole.ofPlatform,
		Behaviour:  whole.Behaviour,
		Effects:    join(inFull(d.prohibitions()...), d.cooldowns(), d.pace(), d.queues()),
	}
	if len(queued) == 1 {
		return site.Sentence()
	}
	return join(site.Sentence(), "requests also wait for "+counted(len(queued)-1, "other site", "other sites"))
}

// queues counts the waiting requests by what they wait for.
func (d describer) queues() string {
	var queues []string
	paced := Waiting(d.row)
	for _, w := range d.row.Waiting {
		paced -= w.Requests
		queues = append(queues, counted(w.Requests, "request waits", "requests wait")+" for "+awaited(w.Cause))
	}

	if paced > 0 {
		queues = append(queues, counted(paced, "request is", "requests are")+" queued")
	}
	return strings.Join(queues, ", and ")
}

func (d describer) longestWait() (seconds float64) {
	for _, w := range d.row.Waiting {
		seconds = max(seconds, w.WaitSeconds)
	}
	return seconds
}

// standsStill reports whether the crawl asks this host for pages and gets none, because the gateway
// has nothing to send them through.
func (d describer) standsStill() bool {
	if d.row.PerSecond > 0 {
		return false
	}
	if d.row.OthersServe && d.platform() != "" { // The crawl may just have finished with the example host.
		return false
	}

	// A request that has waited in vain fails, and the wait of the next one starts at zero.
	stuck := slices.ContainsFunc(d.row.Waiting, func(w client.WaitingRequests) bool {
		return w.Cause != string(gatewayapi.ForPause)
	})
	return d.longestWait() >= stillWait || d.row.Failures > 0 && (stuck || len(d.row.BannedGroups) > 0)
}

// waits says what requests wait for, apart from their turn.
func (d describer) waits() string {
	var waits []string
	for _, w := range d.row.Waiting {
		waits = append(waits, fmt.Sprintf("%s waited up to %s for %s",
			counted(w.Requests, "request has", "requests have"), span(w.WaitSeconds), awaited(w.Cause)))
	}

	text := strings.Join(waits, ", and ")
	switch {
	case !d.standsStill(), d.row.OthersServe, d.row.NeverServed:
		return text
	case text == "":
		return "the crawl stands still"
	}
	return "the crawl stands still: " + text
}

func awaited(cause string) string {
	switch gatewayapi.WaitCause(cause) {
	case gatewayapi.ForPause:
		return "a cooldown to end"
	case gatewayapi.ForExit:
		return "a usable exit"
	case gatewayapi.ForBudget:
		return "a Budget"
	case gatewayapi.ForOperator:
		return "the operator"
	}
	return cause
}
