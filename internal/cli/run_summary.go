package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/apiobjects"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/embedded"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/pricing"
	"github.com/egress-proxies/egress-proxies-operator/internal/money"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// mostSummarizedSites bounds the sites in the summary of a run.
const mostSummarizedSites = 5

// recentTrouble describes the commonest error code and the commonest unrecognized error status of the recent requests, if there are any.
func recentTrouble(ctx context.Context, c *client.Client) (lines []string) {
	if r, n := commonest(ctx, c, "failed", func(r client.RecentRequest) string { return r.Error }); n > 0 {
		line := fmt.Sprintf("%s got the error %s, such as one for %s", counted(n, "recent request", "recent requests"), r.Error, r.Host)
		if r.Error == "destination_prohibited" {
			line += "; a local or private address needs --allow-destinations"
		}
		lines = append(lines, line)
	}
	r, n := commonest(ctx, c, "ok", func(r client.RecentRequest) string {
		if r.Status < http.StatusBadRequest || r.Status == http.StatusNotFound {
			return ""
		}
		return fmt.Sprint(r.Status)
	})
	if n >= fewestBlocked {
		lines = append(lines, fmt.Sprintf("%d recent pages had the status %d, such as one of %s; if that is a block, describe it with epx create site", n, r.Status, r.Host))
	}
	return lines
}

// commonest returns a recent request of that result with the commonest key other than "", and how many have that key.
func commonest(ctx context.Context, c *client.Client, result string, keyOf func(client.RecentRequest) string) (example client.RecentRequest, n int) {
	recent, err := c.Requests(ctx, client.RequestsQuery{Result: result})
	if err != nil {
		return example, 0
	}
	counts := map[string]int{}
	for _, r := range recent.Requests {
		key := keyOf(r)
		counts[key]++
		if key != "" && r.Result == result && counts[key] > n {
			example, n = r, counts[key]
		}
	}
	return example, n
}

// summarize stops the gateway, and prints the pages, the failures, the cost and what troubled sites have done. A local port has said
// already if it was not used.
func (a *app) summarize(ctx context.Context, instance *embedded.Instance, since time.Time, usedPort bool) error {
	c := instance.Client
	// A gateway takes its requests and its findings with it, but its usage is complete only once it has stopped.
	trouble := recentTrouble(ctx, c)
	sites, err := readTroubledSites(ctx, c, "", a.shorten)
	if err != nil {
		return err
	}
	instance.StopGateway()
	report, err := c.UsageReport(ctx, client.UsageByPrincipal, since, time.Time{})
	if err != nil {
		return err
	}
	var total runTotals
	for _, u := range report.Usage {
		total.add(u)
	}
	if total.Connections+total.Refused == 0 && len(trouble) == 0 {
		if !usedPort {
			fmt.Fprintln(a.notes, unusedGateway)
		}
		return nil
	}
	fmt.Fprintln(a.notes, "epx:", total.String())
	for _, line := range trouble {
		fmt.Fprintln(a.notes, "epx:", printable(line, ""))
	}
	for _, site := range sites[:min(len(sites), mostSummarizedSites)] {
		fmt.Fprintln(a.notes, "epx:", printable(site.Sentence(), ""))
	}
	if more := len(sites) - mostSummarizedSites; more > 0 {
		fmt.Fprintln(a.notes, "epx:", counted(more, "more site has", "more sites have"), "limited, banned or failed")
	}
	return a.summarizeBudgets(ctx, c, a.notes)
}

func (a *app) summarizeBudgets(ctx context.Context, c *client.Client, w io.Writer) error {
	budgets, err := apiobjects.Budgets(ctx, c, "")
	for i := range budgets {
		b := &budgets[i]
		spent, share := spending(b)
		limit := pricing.LimitOf(&b.Spec)
		fmt.Fprintf(w, "epx: the budget %s has spent %s of %s (%s). It covers only this run; epx serve keeps the spending.\n",
			a.displayName(b.Namespace, b.Name), spent, &limit, share)
		if c := currentCondition(b, v1alpha1.BudgetConditionEffective); c != nil && c.Status == metav1.ConditionFalse {
			fmt.Fprintf(w, "epx: budget %s: %s\n", a.displayName(b.Namespace, b.Name), printable(c.Message, ""))
		}
	}
	return err
}

// runTotals is the usage of a run, with its probes.
type runTotals struct {
	client.Usage
	cost money.Amount
}

func (t *runTotals) add(u client.UsageCost) {
	t.Connections += u.Connections
	t.Failures += u.Failures
	t.Refused += u.Refused
	t.BytesDown += u.BytesDown
	t.BytesUp += u.BytesUp
	addResults(&t.Results, u.Results)
	cost, _ := money.Parse(cmp.Or(u.Cost, "0")) // it is the number that the engine has just written
	t.cost += cost
}

func (t *runTotals) String() string {
	text := fmt.Sprintf("%s, %d failed", counted(int(t.Connections), "connection", "connections"), t.Failures)
	if r := t.Results; r != (client.UsageResults{}) {
		text = fmt.Sprintf("%s, %d blocked, %d failed; %d of %d tries were blocked", counted(int(r.OK), "page", "pages"), r.Blocked(), t.Failures, r.BlockedTries, r.Tries)
	}
	if t.Refused > 0 {
		text += fmt.Sprintf("; %d refused by a Site", t.Refused)
	}
	text += "; " + volume(t.BytesUp+t.BytesDown) + "B"
	if t.cost > 0 {
		text += " at a cost of " + t.cost.String()
	}
	return text
}
