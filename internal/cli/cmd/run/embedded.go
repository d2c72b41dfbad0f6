package run

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/child"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/summary"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/route"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/egressgateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/catch"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/embedded"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/runrecord"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/through"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
)

// runEmbedded runs a command behind a gateway in this process, and says afterwards how the crawl
// has gone.
func runEmbedded(ctx context.Context, o *Options) error {
	for _, name := range []string{"as", "pool", "api", "kubeconfig", "context", "data-dir"} {
		if o.given(name) {
			return exit.Usagef("--%s does not apply with --proxies, --proxy or -f, which run a gateway of their own; use epx serve or epx up", name)
		}
	}

	if _, err := o.route.Parameters(""); err != nil {
		return err
	}
	if o.route.Session != "" && o.inputs.List.Rotating() && len(o.inputs.Files) == 0 {
		return exit.Usagef("--session cannot be combined with --rotating, because no address lasts; for a vendor with session IDs, use epx create vendor")
	}
	if err := o.inputs.List.CheckProxyArgument(o.Notes); err != nil {
		return err
	}
	if err := cmp.Or(o.checkUnattendedFlags(), o.checkRateFlags()); err != nil {
		return err
	}

	// A run that cannot start has a summary too, so that a script does not take that of an earlier
	// run for it.
	d := summary.NewDocument(time.Now(), o.route.Inspected())
	if err := o.beginJob(d); err != nil {
		return o.publish(ctx, d, err)
	}
	return o.publish(ctx, d, o.crawl(ctx, d))
}

// crawl runs the gateway and the command, and fills d. It returns an error only if the command
// could not be started.
func (o *Options) crawl(ctx context.Context, d *summary.Document) error {
	if err := child.Find(o.command[0]); err != nil {
		return err
	}

	catch.AnnounceGateway()
	w := newWatch()
	run := egressgateway.NewRunTracker(w.losses)
	run.KeepsRejections = o.job != nil
	if o.inputs.Limits.HasBudget() {
		run.IsCrawled = w.losses.IsCrawled
	}
	token := rand.Text()
	// The supervisor starts while the proxies are probed.
	l := launch{Options: o, watch: w, awaitSupervision: sync.OnceValue(func() supervision { return o.newSupervision(true) })}
	go l.awaitSupervision()
	defer func() { l.awaitSupervision().close() }()

	hooks := egressgateway.Hooks{OnEvent: w.monitor.Observe, ClientStopping: w.stopping, Run: run}
	if o.wantsOwnPort() {
		port, err := through.ListenOwnPort(ctx)
		if err != nil {
			return err
		}
		defer port.Close() //nolint:errcheck // the gateway closes it too
		l.ownPort, hooks.OwnPort = port, port
	}
	instance, in, err := o.startEmbedded(ctx, token, hooks)
	if err != nil {
		return err
	}
	defer instance.Stop()

	stopVia := instance.ReportVia(ctx)
	defer stopVia()
	o.announceBudget()
	err = explainWait(instance.AwaitProxies(ctx, o.route.Attributes), &o.route)
	if instance.HasSpentRunBudget() {
		return o.spentByProbes()
	}
	if err != nil {
		return err
	}

	record := o.publishRecord(instance, token)
	defer func() { record.End(runrecord.Ending{Outcome: string(d.Outcome), Messages: d.Messages}) }()

	countProxies := func() (all, working, unchecked int) { return instance.CountProxies(o.route.Attributes) }
	from := source{
		api:              instance.Client,
		scope:            wholeGateway{run},
		advice:           diagnosis.Installation{Kind: diagnosis.Run},
		countProxies:     countProxies,
		missingCountries: func() map[string]int { return instance.MissingCountries(o.route.Attributes) },
	}
	// This gateway needs no ID, but a run within this one must know that it is counted here.
	if err := os.Setenv(route.EnvRun, newRunID()); err != nil {
		return err
	}
	stopWatching := w.start(ctx, o, in, from)
	stopOutages := instance.ReportOutages(ctx, o.route.Attributes)
	stopEnforcing := o.enforceBudget(ctx, instance, w)
	err = l.start(ctx, in)
	stopEnforcing()
	record.Withdraw() // The summary stops the gateway, which a watcher would take for a fault.
	stopVia()
	stopOutages()
	stopWatching()
	if err != nil && !exit.IsSilent(err) { // A silent error is only the command's exit code.
		return err
	}

	var notes strings.Builder
	w.summarizeProcesses(&notes, d)
	if failure := o.summarize(context.WithoutCancel(ctx), &notes, d, in, instance, w); failure != nil {
		fmt.Fprintln(&notes, "epx: the summary is incomplete:", output.Printable(failure.Error(), ""))
	}
	o.job.keepResponses(&notes, d, run.RejectedResponses())
	// A command can end on the gateway's refusals before the next report shows that all is spent.
	w.budgetSpent = instance.HasSpentRunBudget()
	o.conclude(ctx, &notes, d, w, from, err)
	return nil
}

// startEmbedded starts a gateway that keeps only what the Budgets of files spend and what a job learns, and
// directs the
// command's variables to it. token opens its API.
func (o *Options) startEmbedded(
	ctx context.Context, token string, hooks egressgateway.Hooks,
) (*embedded.Instance, *factory.Installation, error) {
	read, err := o.inputs.Read(ctx, o.Streams, o.Namespace())
	if err != nil {
		return nil, nil, err
	}
	if err := read.CheckBudgets(); err != nil {
		return nil, nil, exit.Usagef("%w", err)
	}

	certificate, key, err := authority.Generate(time.Now())
	if err != nil {
		return nil, nil, err
	}

	ca, err := authority.Parse(certificate, key)
	if err != nil {
		return nil, nil, err
	}

	var gatewayLog io.Writer
	if read.Gateway.AccessLog { // A run has no log files.
		gatewayLog = output.PrintableWriter(o.Notes)
	}

	anyPort := netip.MustParseAddrPort("127.0.0.1:0")
	instance, err := embedded.Start(ctx, embedded.Options{
		Inputs: read, Listen: anyPort, APIListen: anyPort, Token: token, GatewayToken: rand.Text(), KeepFailures: true,
		SharesSpending: true,
		Memory:         o.job.loadMemory(ctx),
		GatewayLog:     gatewayLog,
		GatewayMetrics: o.metricsListen.String(),
		Hooks:          hooks,
		Authority:      func() *authority.Authority { return ca },
		Notify:         o.notify,
	})
	if errors.Is(err, embedded.ErrSpendingNotKept) {
		return nil, nil, exit.Usagef("%w\nTo limit only this run, replace that Budget with --budget.", err)
	} else if err != nil {
		return nil, nil, err
	}

	err = errors.Join(os.Unsetenv("EPX_DATA_DIR"), os.Setenv("EGRESS_API", instance.API), os.Setenv("DISCOVERY_TOKEN", token))
	if err != nil {
		instance.Stop()
		return nil, nil, err
	}
	return instance, o.Installation.Embedded(instance.Client, instance.API), nil
}

// notify prints a line of the embedded gateway.
func (o *Options) notify(text string) {
	line := output.Printable(text, "")
	o.lastNotice.Store(line)
	fmt.Fprintln(o.Notes, line)
}

// explainWait adds the remedy to an error of AwaitProxies.
func explainWait(err error, r *route.Flags) error {
	failures, noneWorks := errors.AsType[*embedded.NoneWorksError](err)
	noCountry, lacksCountry := errors.AsType[*embedded.NoCountryError](err)
	switch {
	case errors.As(err, new(embedded.SpentError)):
		return exit.WithCode(exit.BudgetSpent, fmt.Errorf("the command was not started: %w", err))
	case lacksCountry:
		return exit.Usagef("no proxy has the country of --attr: %s", noCountry.Hint)
	case noneWorks && !failures.MayBeProbeURL, errors.As(err, new(*upstream.ViaError)):
		return exit.Unreachablef("%w", err)
	case noneWorks && failures.Reason == v1alpha1.ReasonTLSFailed:
		return exit.Unreachablef("%w\nIf the probe URL has a certificate from a private authority, pass --site-ca-file. Otherwise choose another with --probe-url.", err)
	case noneWorks:
		return exit.Unreachablef("%w\nIf the proxies cannot reach the probe URL, choose another with --probe-url, or with spec.healthCheck.url in a file.", err)
	case errors.Is(err, embedded.ErrNoProxies) && len(r.Attributes) > 0:
		return exit.Usagef("no proxy has the attributes of --attr; epx import --dry-run -o yaml shows those of a list")
	case errors.Is(err, embedded.ErrNoProxies):
		return exit.Usagef("the files have no Proxy that takes requests; add one, or give a list with --proxies")
	}
	return err
}
