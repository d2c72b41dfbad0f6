package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"time"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/apiobjects"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/embedded"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/importer"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/pricing"
	"github.com/egress-proxies/egress-proxies-operator/internal/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// mostSummarizedSites bounds the sites in the summary of a run.
const mostSummarizedSites = 5

// runEmbedded runs a command behind a gateway in this process, and says afterwards how the crawl has gone.
func (a *app) runEmbedded(cmd *cobra.Command, args []string, l launch, inputs *inputFlags) error {
	for _, name := range []string{"as", "pool", "api", "kubeconfig", "context", "data-dir"} {
		if cmd.Flags().Changed(name) {
			return usagef("--%s does not apply with --proxies or -f, which run a gateway of their own; use epx serve or epx up", name)
		}
	}
	if _, err := l.route.parameters(""); err != nil {
		return err
	}
	if err := findCommand(args[0]); err != nil {
		return err
	}
	began := time.Now()
	instance, err := a.startEmbedded(cmd, inputs)
	if err != nil {
		return err
	}
	defer instance.Stop()
	if err := explainWait(instance.AwaitProxies(cmd.Context(), l.route.attributes), l.route); err != nil {
		return err
	}
	if a.trustDir, err = os.MkdirTemp("", "epx-"); err != nil {
		return fmt.Errorf("storing the CA bundle: %w", err)
	}
	defer os.RemoveAll(a.trustDir) //nolint:errcheck // it holds no secret
	l.stays = true
	err = l.start(cmd, args)
	instance.StopGateway()
	// Without a cause, the error is only the command's exit code.
	if exit, isExit := errors.AsType[*exitError](err); err == nil || isExit && exit.err == nil {
		if failure := a.summarize(context.WithoutCancel(cmd.Context()), instance.Client, began, l.forward); failure != nil {
			fmt.Fprintln(a.notes, "epx: the summary is incomplete:", printable(failure.Error(), ""))
		}
	}
	return err
}

// startEmbedded starts a gateway that keeps nothing, and directs this program and its command to that.
func (a *app) startEmbedded(cmd *cobra.Command, inputs *inputFlags) (*embedded.Instance, error) {
	read, err := inputs.read(cmd, a.namespace)
	if err != nil {
		return nil, err
	}
	certificate, key, err := authority.Generate(time.Now())
	if err != nil {
		return nil, err
	}
	ca, err := authority.Parse(certificate, key)
	if err != nil {
		return nil, err
	}
	anyPort, token := netip.MustParseAddrPort("127.0.0.1:0"), rand.Text()
	instance, err := embedded.Start(cmd.Context(), embedded.Options{
		Inputs: read, Listen: anyPort, APIListen: anyPort, Token: token, GatewayToken: rand.Text(),
		Authority: func() *authority.Authority { return ca },
		Notify:    func(text string) { fmt.Fprintln(a.notes, printable(text, "")) },
	})
	if err != nil {
		return nil, err
	}
	a.home = read.Namespace
	a.own = &api{Client: instance.Client, where: instance.API, endpoints: []string{instance.API}, tamperProof: true}
	err = errors.Join(importer.HideVariables(), os.Unsetenv("EPX_DATA_DIR"), os.Setenv("EGRESS_API", instance.API), os.Setenv("DISCOVERY_TOKEN", token))
	if err != nil {
		instance.Stop()
		return nil, err
	}
	return instance, nil
}

// explainWait adds the remedy to an error of AwaitProxies.
func explainWait(err error, r *route) error {
	_, noneWorks := errors.AsType[*embedded.NoneWorksError](err)
	switch {
	case noneWorks:
		return unreachablef("%w\nIf the proxies cannot reach the probe URL, choose another with --probe-url, or with spec.healthCheck.url in a file.", err)
	case errors.Is(err, embedded.ErrNoProxies) && len(r.attributes) > 0:
		return usagef("no proxy has the attributes of --attr; epx import --dry-run -o yaml shows those of a list")
	case errors.Is(err, embedded.ErrNoProxies):
		return usagef("the files have no Proxy that takes requests; add one, or give a list with --proxies")
	}
	return err
}

// summarize prints the pages, the failures, the cost and what troubled sites have done. A local port has said already if it was not used.
func (a *app) summarize(ctx context.Context, c *client.Client, since time.Time, usedPort bool) error {
	report, err := c.UsageReport(ctx, client.UsageByPrincipal, since, time.Time{})
	if err != nil {
		return err
	}
	var total runTotals
	for _, u := range report.Usage {
		total.add(u)
	}
	if total.Connections+total.Refused == 0 {
		if !usedPort {
			fmt.Fprintln(a.notes, unusedGateway)
		}
		return nil
	}
	fmt.Fprintln(a.notes, "epx:", total.String())
	sites, err := readTroubledSites(ctx, c, "", a.shorten)
	if err != nil {
		return err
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
