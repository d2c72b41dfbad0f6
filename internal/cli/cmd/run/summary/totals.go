// Package summary puts the traffic and the commonest failures of a finished crawl into words, and into a document for scripts.
package summary

import (
	"cmp"
	"fmt"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// Totals is the usage of a run, with its probes.
type Totals struct {
	client.Usage
	cost money.Amount
}

// Add counts one row of a usage report.
func (t *Totals) Add(u client.UsageCost) {
	t.Connections += u.Connections
	t.Failures += u.Failures
	t.Refused += u.Refused
	t.BytesDown += u.BytesDown
	t.BytesUp += u.BytesUp
	diagnosis.AddResults(&t.Results, u.Results)
	cost, _ := money.Parse(cmp.Or(u.Cost, "0")) // it is the number that the engine has just written
	t.cost += cost
}

func (t *Totals) String() string {
	text := fmt.Sprintf("%s, %d failed", output.Counted(int(t.Connections), "connection", "connections"), t.Failures)
	if t.Connections == 0 {
		text = "no request has reached a proxy"
	}
	if r := t.Results; r != (client.UsageResults{}) {
		text = fmt.Sprintf("%s, %d blocked, %d failed; %d of %d tries were blocked", output.Counted(int(r.OK), "page", "pages"), r.Blocked(), t.Failures, r.BlockedTries, r.Tries)
	}
	if t.Refused > 0 {
		text += fmt.Sprintf("; %d refused by a Site", t.Refused)
	}
	text += "; " + output.Volume(t.BytesUp+t.BytesDown) + "B"
	if t.cost > 0 {
		text += " at a cost of " + t.cost.String()
	}
	return text
}
