package check

import (
	"context"
	"io"
	"net/netip"
	"slices"

	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/health"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/openfiles"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

const (
	// reservedFiles are left to the standard streams, the runtime and DNS lookups.
	reservedFiles = 64
	// startsPerTimeout and startBurst spread the probes out. If all began at once, their latency
	// would be the wait for this machine's CPU.
	startsPerTimeout, startBurst = 10_000, 50
)

// loopback can hold proxies, as for epx run, because they may be tunnels.
var loopback = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128")}

// entry is a proxy of the list with what is known about it. One goroutine at a time changes it.
type entry struct {
	*proxylist.Entry
	// probe is inconclusive until a probe has ended.
	probe health.Result
	// exit is what further connections have shown, if the probe has seen an address.
	exit  health.ExitComparison
	visit visit
	// forwarded has the addresses in the forwarding fields that the latest page has echoed.
	forwarded []netip.Addr
}

func newEntries(listed []proxylist.Entry) []*entry {
	entries := make([]*entry, len(listed))
	for i := range listed {
		entries[i] = &entry{Entry: &listed[i], probe: health.Result{Inconclusive: true}}
	}
	return entries
}

func (e *entry) target(probe v1alpha1.Probe) health.Target {
	return health.Target{
		Endpoint:    fleet.Endpoint{Scheme: e.Scheme, Host: e.Host, Port: e.Port},
		Credentials: &provider.Credentials{Username: e.Username, Password: e.Password},
		External:    true,
		Probe:       probe,
	}
}

// passing returns the entries that have passed their probe.
func passing(entries []*entry) []*entry {
	return slices.DeleteFunc(slices.Clone(entries), func(e *entry) bool { return !e.probe.OK })
}

// checker makes the connections of a check.
type checker struct {
	prober      health.Prober
	settings    v1alpha1.Probe
	concurrency int
	notes       io.Writer
}

func newChecker(o *Options, via *upstream.Via) *checker {
	return &checker{
		prober: health.NewProber(health.ProberOptions{
			DialPolicy: upstream.RefuseInternal(loopback), Via: via, QuotesRefusals: true,
		}),
		settings:    o.probe,
		concurrency: max(1, min(o.concurrency, openfiles.Limit()-reservedFiles)),
		notes:       o.Notes,
	}
}

// each calls do for the entries, several at a time, and waits for the calls. It starts none after
// ctx has ended.
func (c *checker) each(ctx context.Context, entries []*entry, do func(*entry)) {
	starts := rate.NewLimiter(rate.Every(min(c.settings.Timeout, v1alpha1.DefaultProbeTimeout)/startsPerTimeout),
		startBurst)
	var calls errgroup.Group
	calls.SetLimit(c.concurrency)

	for _, e := range entries {
		if starts.Wait(ctx) != nil {
			break
		}
		calls.Go(func() error {
			do(e)
			return nil
		})
	}
	_ = calls.Wait() // No call fails.
}

func (c *checker) probeAll(ctx context.Context, entries []*entry) {
	bar := newProgress(c.notes, "Probing", len(entries))
	defer bar.erase()
	c.each(ctx, entries, func(e *entry) {
		c.probe(ctx, e)
		bar.add(1)
	})
}

// probe replaces what is known about e, unless it is interrupted.
func (c *checker) probe(ctx context.Context, e *entry) {
	target := e.target(c.settings)
	target.Listed = true
	target.ObserveCountry = c.settings.ObserveExit
	target.OnResponse = func(r *health.Response) { e.forwarded = forwardedAddresses(r.Body.Content) }
	result := c.prober.Probe(ctx, target)
	if ctx.Err() != nil {
		return
	}

	e.probe = result
	if result.Exit != "" {
		e.exit = health.CompareExits(result, func() health.Result { return c.prober.Probe(ctx, target) })
	}
}
