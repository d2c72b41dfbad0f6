package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/apiobjects"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/embedded"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/pricing"
	"github.com/egress-proxies/egress-proxies-operator/internal/money"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// mostSummarizedSites bounds the sites in the summary of a run.
const mostSummarizedSites = 5

// failingProxies describes the proxies that have failed their last probe, if there are any.
func failingProxies(f embedded.Failures) []string {
	if f.Failing == 0 {
		return nil
	}
	line := fmt.Sprintf("%d of %s failed the last health check", f.Failing, counted(f.Proxies, "proxy", "proxies"))
	if f.Failing > 1 {
		line += fmt.Sprintf(", %d of them like this", f.Alike)
	}
	return []string{line + ": " + f.Message}
}

// summarize stops the gateway, and prints the pages, the failures, the cost, the failing or unusual proxies and what troubled sites have done.
// A local port has said already if it was not used.
func (a *app) summarize(ctx context.Context, instance *embedded.Instance, since time.Time, l launch) error {
	c := instance.Client
	// A gateway takes its requests and its findings about sites with it. Its usage and its findings about proxies, pages and given-up hosts
	// are complete only once it has stopped.
	recent := readRecentTrouble(ctx, c)
	sites, err := readTroubledSites(ctx, c, "", a.shorten)
	if err != nil {
		return err
	}
	instance.StopGateway()
	report, err := c.UsageReport(ctx, client.UsageByPrincipal, since, time.Time{})
	if err != nil {
		return err
	}
	found, err := c.SiteStatus(ctx)
	if err != nil {
		return err
	}
	trouble := recent.lines(found.ProxyFindings)
	if line := diagnosis.NeverServed(found.Findings); line != "" {
		trouble = append(trouble, line)
	}
	var total runTotals
	for _, u := range report.Usage {
		total.add(u)
	}
	if total.Connections+total.Refused == 0 && len(trouble) == 0 {
		if !l.forward {
			fmt.Fprintln(a.notes, unusedGateway)
		}
		return nil
	}
	fmt.Fprintln(a.notes, "epx:", total.String())
	if total.Connections > 0 && total.Results.Tries == 0 && !l.route.inspected() {
		fmt.Fprintln(a.notes, "epx: without --inspect, blocked pages are neither counted nor retried")
	}
	failing := failingProxies(instance.Failures(l.route.attributes))
	for _, line := range slices.Concat(failing, diagnosis.Proxies(found.ProxyFindings, a.shorten), trouble) {
		fmt.Fprintln(a.notes, "epx:", printable(line, ""))
	}
	summarizeWarnings(a.notes, diagnosis.Warnings(found.Findings))
	for _, site := range sites[:min(len(sites), mostSummarizedSites)] {
		site.Warnings = nil
		sentence := strings.ReplaceAll(site.Sentence(), diagnosis.SeeFailedRequests, "") // the requests are gone with the gateway
		if sentence != "" {
			fmt.Fprintln(a.notes, "epx:", printable(sentence, ""))
		}
	}
	if more := len(sites) - mostSummarizedSites; more > 0 {
		fmt.Fprintln(a.notes, "epx:", counted(more, "more site has", "more sites have"), "limited, banned or failed")
	}
	return a.summarizeBudgets(ctx, c, a.notes)
}

func summarizeWarnings(w io.Writer, warnings []diagnosis.Warning) {
	for _, warning := range warnings[:min(len(warnings), mostSummarizedSites)] {
		fmt.Fprintln(w, "epx: warning:", printable(warning.Target+" "+warning.Behaviour(), ""))
		writeRemedy(w, "     ", warning.Remedy(diagnosis.Files))
	}
	if more := len(warnings) - mostSummarizedSites; more > 0 {
		fmt.Fprintln(w, "epx:", counted(more, "more site has", "more sites have"), "such a warning")
	}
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
	if t.Connections == 0 {
		text = "no request has reached a proxy"
	}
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
