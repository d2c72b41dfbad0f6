package run

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cluster"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/summary"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/report"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/route"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/clientevent"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/runapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/through"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// newRunID returns a short ID, because SOCKS5 allows only 255 bytes in a user name.
func newRunID() string { return rand.Text()[:16] }

// errNoReports is in the error for a gateway that has not agreed to report on a run.
var errNoReports = errors.New("the gateway cannot report on it")

// errCluster says why the gateways of a cluster cannot report on a run.
var errCluster = errors.New("each gateway of a cluster sees only some of a run's requests; use epx serve, epx up or --proxies")

// runShared runs a command through the gateway of epx serve or epx up, and says afterwards how its
// crawl has gone. If the gateway cannot tell, only an unattended run is refused.
func runShared(ctx context.Context, o *Options) error {
	if _, err := o.route.Parameters(""); err != nil {
		return err
	}
	if err := o.checkUnattendedFlags(); err != nil {
		return err
	}

	d := summary.NewDocument(time.Now(), o.route.Inspected())
	if err := o.beginJob(d); err != nil {
		return o.publish(ctx, d, err)
	}
	err := o.crawlShared(ctx, d)
	var note string
	switch i := slices.IndexFunc(unattendedFlagNames, o.given); {
	case errors.Is(err, errCluster) && i >= 0:
		return o.publish(ctx, d, exit.Usagef("--%s does not work here, because %w", unattendedFlagNames[i], err))
	case errors.Is(err, errCluster) && o.printsDocument():
		note = "-o has no effect"
	case errors.Is(err, errCluster): // That is normal there.
	case errors.Is(err, errNoReports) && o.isUnattended():
		return o.publish(ctx, d, exit.Unreachablef("the run was not started, because %w", err))
	case errors.Is(err, errNoReports):
		note = "this run gets no summary"
	default:
		return o.publish(ctx, d, err)
	}

	if note != "" && !o.quiet {
		fmt.Fprintf(o.Notes, "epx: %s, because %s\n", note, output.Printable(err.Error(), ""))
	}
	o.route.Run = ""
	return launch{Options: o}.start(ctx, o.Installation)
}

// crawlShared is like crawl.
func (o *Options) crawlShared(ctx context.Context, d *summary.Document) error {
	o.route.Run = newRunID()
	g, err := route.Find(ctx, o.Installation, &o.route)
	if err != nil {
		return err
	}
	w := newWatch()
	f, err := beginRun(ctx, g, o.route.Run, w)
	if err != nil {
		return err
	}
	if err := os.Setenv(route.EnvRun, o.route.Run); err != nil {
		f.stream.Close()
		return err
	}

	lasting, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	from := source{api: g.API.Client, scope: f, advice: g.API.Advice()}
	stopWatching := w.start(ctx, o, o.Installation, from)
	stopChecking := watchRevocation(lasting, f.run, w.rejected, func() { o.noteRevocation(lasting, w) })
	go f.relayStops(lasting)
	go f.read(func(err error) {
		if !w.revoked.Load() { // Otherwise the user has been told the cause.
			fmt.Fprintln(o.Notes,
				"epx: the gateway no longer reports on this run, so further losses are unknown:",
				output.Printable(err.Error(), ""))
		}
	})

	logins := portLogins{w: w}
	l := launch{Options: o, gateway: g, watch: w}
	if o.isUnattended() { // Only an unattended run needs its failed logins, whose local port slows each request.
		l.logins = &through.LoginWatcher{Observe: logins.observe}
	}
	err = l.start(ctx, o.Installation)
	stopWatching()
	incomplete := f.finish(lasting)
	stopChecking()
	if err != nil && !exit.IsSilent(err) { // A silent error is only the command's exit code.
		return err
	}

	state := f.State()
	if w.revoked.Load() {
		incomplete = errRevoked
	}
	if incomplete == nil && logins.accepted.Load() > state.Events[clientevent.Authenticated] {
		incomplete = errors.New("the command has used a user name without the word " +
			runapi.MemberWord + "… that EGRESS_GATEWAY has")
	}
	var notes strings.Builder
	w.summarizeProcesses(&notes, d)
	if incomplete != nil {
		d.Incomplete = true
		fmt.Fprintln(&notes, "epx: the summary lacks some requests:", output.Printable(incomplete.Error(), ""))
	}
	w.losses.AddUnlisted(state.Waiting) // The command has not waited for their responses.
	o.summarizeShared(lasting, &notes, d, g, f)
	o.conclude(ctx, &notes, d, w, from, err)
	return nil
}

// beginRun returns errCluster if the gateway is one of a cluster, and errNoReports if it fails
// otherwise.
func beginRun(ctx context.Context, g *route.Gateway, id string, w *watch) (*follower, error) {
	if _, _, isService := cluster.ServiceOf(g.URL.Hostname()); isService || g.API.Forwarded != nil {
		return nil, errCluster
	}

	dial, err := g.Dialer(ctx)
	if err != nil {
		return nil, err
	}

	credentials := g.Access.Credentials
	f, err := follow(ctx, through.Run{Dial: dial, Credentials: credentials, ID: id}, w)
	rejected, isRejected := errors.AsType[*through.RejectedError](err)
	switch {
	case isRejected && rejected.Code == runapi.CodeSeveralGateways:
		return nil, errCluster
	case err != nil:
		return nil, fmt.Errorf("%w: %w", errNoReports, err)
	}
	return f, nil
}

// portLogins takes the logins that the run's local port has seen. The gateway reports the accepted
// ones too, if they name the run.
type portLogins struct {
	w        *watch
	accepted atomic.Int64
}

func (p *portLogins) observe(e clientevent.Event) {
	if e == clientevent.Authenticated {
		p.accepted.Add(1)
		return
	}

	p.w.monitor.Observe(e)
	if e == clientevent.SentWrongCredentials {
		p.w.noteRejection()
	}
}

// summarizeShared is like summarize. It leaves out what the API has only for all runs together. The
// stream must have ended.
func (o *Options) summarizeShared(
	ctx context.Context, notes io.Writer, d *summary.Document, g *route.Gateway, f *follower,
) {
	mistaken := f.w.monitor.Finish()
	total := summary.TotalsOfRun(f.State().Usage, f.w.losses)
	d.SetTotals(&total)
	if total.Connections+total.Refused+total.Pages == 0 {
		switch {
		case mistaken, d.Incomplete, f.w.stopping():
		case o.isUnattended(), o.forward:
			fmt.Fprintln(notes, unusedGateway)
		default: // Nothing has watched the logins.
			fmt.Fprintln(notes, unusedGateway+", or lacked the user name and the password in EGRESS_GATEWAY")
		}
		return
	}

	if total.Connections > 0 || !d.Incomplete {
		// The stream may have broken between the first page and the first totals.
		o.summarizeTotals(notes, &total, mistaken)
	}

	status, err := g.API.SiteStatus(ctx)
	if err != nil {
		fmt.Fprintln(notes, "epx: the summary has no findings:", output.Printable(err.Error(), ""))
	}
	status.Findings = findingsIn(f, status.Findings)
	d.SetFindings(&client.SiteStatus{}, &status)

	for _, line := range append(f.failures.Trouble().Lines(status.ProxyFindings),
		diagnosis.NeverServed(status.Findings), diagnosis.NeedsSession(status.Findings), f.w.monitor.RefusalAdvice()) {
		if line != "" {
			fmt.Fprintln(notes, "epx:", output.Printable(line, ""))
		}
	}

	installation := g.API.Advice()
	summarizeWarnings(notes, diagnosis.Warnings(status.Findings), installation)
	report.WriteSharedLimits(notes, "epx: ", status.Findings, installation)
	var sites report.TroubledSites
	for _, row := range activityIn(ctx, f, g.API.Client) {
		// The figures of the row include the requests of others.
		if found := (client.ActivityRow{Key: row.Key, Findings: row.Findings, Pacing: row.Pacing}); diagnosis.InTrouble(&found) {
			sites = append(sites, diagnosis.Describe(&found, o.Installation.Shorten))
		}
	}
	learned, _ := g.API.Memory(ctx, d.StartedAt) // The rest of the summary does not depend on this.
	d.Learned = slices.DeleteFunc(learned, func(s client.RememberedSite) bool { return !f.HasHost(s.Target) })
	summarizeSites(notes, sites, d, f.w.losses.Report().List, installation)
}
