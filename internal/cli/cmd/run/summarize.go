package run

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
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/summary"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/objects"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/report"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/apiobjects"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/embedded"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/pricing"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// mostSummarizedSites bounds the sites in the summary of a run.
const mostSummarizedSites = 5

// failingProxies describes the proxies that have failed their last probe, if there are any.
func failingProxies(f embedded.Failures) (lines []string) {
	if f.Shortage != "" {
		lines = append(lines, f.Shortage)
	}
	if f.Failing == 0 {
		return lines
	}

	line := fmt.Sprintf("%d of %s failed the last health check",
		f.Failing, output.Counted(f.Proxies, "proxy", "proxies"))
	if f.Failing > 1 {
		line += fmt.Sprintf(", %d of them like this", f.Alike)
	}

	lines = append(lines, line+": "+f.Message)
	if f.HasVia && f.Reason == v1alpha1.ReasonTimeout {
		lines = append(lines, "those proxies may work, because health checks also time out if the --via proxy is full; "+
			"raise its limit on connections, or use a shorter list")
	}
	return lines
}

// summarize stops the gateway, and prints the pages, the failures, the cost, the failing or unusual
// proxies and what troubled sites have done. It puts the figures and the findings into d.
func (o *Options) summarize(
	ctx context.Context,
	notes io.Writer,
	d *summary.Document,
	in *factory.Installation,
	instance *embedded.Instance,
	w *watch,
) error {
	c := instance.Client
	instance.AwaitReport(ctx)

	// A gateway takes its requests and its findings about sites with it. Its usage, its moves of
	// sessions and its findings about proxies, pages, browsers, shared limits and given-up hosts
	// are complete only once it has stopped.
	recent := summary.ReadTrouble(ctx, c)
	sites, err := report.ReadTroubledSites(ctx, c, "", in.Shorten)
	running, statusErr := c.SiteStatus(ctx)
	instance.StopGateway()
	if err := cmp.Or(err, statusErr); err != nil {
		return err
	}

	mistaken := w.monitor.Finish()
	used, err := c.UsageReport(ctx, client.UsageByPrincipal, d.StartedAt, time.Time{})
	if err != nil {
		return err
	}

	found, err := c.SiteStatus(ctx)
	if err != nil {
		return err
	}

	trouble := recent.Lines(found.ProxyFindings)
	// The finding of a long run may have expired.
	needsSession := cmp.Or(w.monitor.SessionAdvice(), diagnosis.NeedsSession(found.Findings))
	for _, line := range []string{
		diagnosis.NeverServed(found.Findings), diagnosis.SessionMoves(found.SessionMoves), needsSession,
		w.monitor.RefusalAdvice(),
	} {
		if line != "" {
			trouble = append(trouble, line)
		}
	}

	total := summary.NewTotals(w.losses)
	for _, u := range used.Usage {
		total.Add(u)
	}
	d.SetTotals(&total)
	d.SetFindings(&running, &found)
	if total.Connections+total.Refused == 0 && len(trouble) == 0 {
		if !mistaken && !w.stopping() {
			fmt.Fprintln(notes, unusedGateway)
		}
		return nil
	}

	o.summarizeTotals(notes, &total, mistaken)
	if total.Failures > 0 && !o.route.Inspected() && hasPricePerRequest(ctx, c) {
		fmt.Fprintln(notes, "epx: without --inspect, https:// URLs cannot use a proxy with a price per request")
	}

	if total.Failures > 0 && w.stopping() {
		fmt.Fprintln(notes,
			"epx: any request that stayed queued after the signal has failed, so that the command could stop")
	}

	failing := failingProxies(instance.Failures(o.route.Attributes))
	for _, line := range slices.Concat(failing, diagnosis.Proxies(found.ProxyFindings, in.Shorten), trouble) {
		fmt.Fprintln(notes, "epx:", output.Printable(line, ""))
	}

	ownGateway := diagnosis.Installation{Kind: diagnosis.Run}
	summarizeWarnings(notes, diagnosis.Warnings(found.Findings), ownGateway)
	report.WriteSharedLimits(notes, "epx: ", found.Findings, ownGateway) // It can explain the lines of single hosts.
	if d.Learned, err = c.Memory(ctx, d.StartedAt); err != nil {
		return err
	}
	summarizeSites(notes, sites, d, w.losses.Report().List, ownGateway)
	return summarizeBudgets(ctx, in, c, notes)
}

func (o *Options) summarizeTotals(notes io.Writer, total *summary.Totals, mistaken bool) {
	fmt.Fprintln(notes, "epx:", total.String())
	if total.ClientErrors > 0 {
		fmt.Fprintf(notes, "epx: %d of the pages had a 4xx status\n", total.ClientErrors)
	}
	if total.Redirects > 0 {
		fmt.Fprintln(notes, "epx:",
			output.Counted(int(total.Redirects), "response was a redirect", "responses were redirects"))
	}
	if line := total.CacheLine(); line != "" {
		fmt.Fprintln(notes, "epx:", line)
	}
	if total.Connections > 0 && total.Results.Tries == 0 && !o.route.Inspected() && !mistaken {
		fmt.Fprintln(notes, "epx: without --inspect, blocked pages are neither counted nor retried")
	}
}

// hasPricePerRequest reports whether some proxy is known to have such a price.
func hasPricePerRequest(ctx context.Context, c *client.Client) bool {
	for p, err := range c.Proxies(ctx, client.ListOptions{}) {
		if err == nil && p.Price.PerRequest != "" {
			return true
		}
	}
	return false
}

func summarizeWarnings(w io.Writer, warnings []diagnosis.Warning, in diagnosis.Installation) {
	for _, warning := range warnings[:min(len(warnings), mostSummarizedSites)] {
		fmt.Fprintln(w, "epx: warning:", output.Printable(warning.Target+" "+warning.Behaviour(), ""))
		report.WriteRemedy(w, "     ", warning.Remedy(in))
	}
	if more := len(warnings) - mostSummarizedSites; more > 0 {
		fmt.Fprintln(w, "epx:", output.Counted(more, "more site has", "more sites have"), "such a warning")
	}
}

func summarizeBudgets(ctx context.Context, in *factory.Installation, c *client.Client, w io.Writer) error {
	budgets, err := apiobjects.Budgets(ctx, c, "")
	for i := range budgets {
		b := &budgets[i]
		spent, share := report.Spending(b)
		limit := pricing.LimitOf(&b.Spec)
		if b.Name == budget.RunName {
			fmt.Fprintf(w, "epx: the run has spent %s of its --budget\n", share)
		} else {
			fmt.Fprintf(w, "epx: the budget %s has spent %s of %s (%s)\n",
				in.DisplayName(b.Namespace, b.Name), spent, &limit, share)
		}
		if c := objects.BudgetCondition(b, v1alpha1.BudgetConditionEffective); c != nil &&
			c.Status == metav1.ConditionFalse {
			fmt.Fprintf(w, "epx: %s: %s\n", report.BudgetName(in, b), output.Printable(c.Message, ""))
		}
	}
	return err
}

// adviseOnUploads names the hosts that have got only uploads. A crawler's own services need no
// proxy, and a vendor bills their traffic.
func adviseOnUploads(notes io.Writer, hosts []string) {
	if len(hosts) == 0 {
		return
	}

	names := strings.Join(hosts[:min(len(hosts), mostSummarizedSites)], ", ")
	if more := len(hosts) - mostSummarizedSites; more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}
	verb := "have"
	if len(hosts) == 1 {
		verb = "has"
	}
	fmt.Fprintf(notes, "epx: %s %s got only uploads; if that is a service of your own, add it to NO_PROXY, so that it is reached without a proxy\n",
		output.Printable(names, ""), verb)
}
