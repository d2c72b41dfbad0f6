// Package check implements epx check, which says which entries of a list work.
//
// It probes all entries (probe.go), repeats the failures that its own load may have caused
// (recheck.go), and then asks the user's site through each working entry (site.go). After each of
// the two pages, it fails the entries that have given the user's address away (leak.go).
package check

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/time/rate"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/listflags"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/importer"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
)

const (
	// defaultConcurrency checks 10,000 silent entries in ten timeouts.
	defaultConcurrency, maxConcurrency = 1000, 10_000
	minTimeout, maxTimeout             = 100 * time.Millisecond, 5 * time.Minute
)

// Options are the inputs of epx check.
type Options struct {
	*factory.Factory
	// location names the list. siteURL can be empty.
	location, siteURL string
	// proxies has the values of --proxy, which takes the place of the list.
	proxies     []string
	list        importer.Reader
	sites       listflags.Flags
	probe       v1alpha1.Probe
	concurrency int
	rate        string
	workingFile string
}

// New returns the command epx check.
func New(f *factory.Factory) *cobra.Command {
	o := &Options{Factory: f}
	cmd := &cobra.Command{
		Use:   "check LIST [URL]",
		Short: "Find out which proxies of a list work",
		Long: `Probe each entry of a list, and print its line, address, result, latency and
the cause of a failure. This needs nothing running, and prints no credentials.
LIST is a file, a URL, - for standard input, or env for the URL in
` + importer.EnvURL + `. Invalid entries are named and skipped. To check one proxy,
give --proxy in place of LIST.

With URL, each entry that passes its probe also requests that page, and
--write-working keeps it only if the site serves it. The exit code is 1 if no
entry works, or if the site serves none.

If URL or --probe-url is an http:// page that echoes the request's header fields,
an entry fails if it passes your address on, as Squid does by default.`,
		Example: `  epx check list.txt
  epx check list.txt https://shop.example/ --write-working good.txt
  epx check --proxy 192.0.2.10:8080 https://shop.example/
  epx check list.txt --observe-exit --probe-url https://www.cloudflare.com/cdn-cgi/trace`,
		Args: func(_ *cobra.Command, args []string) error { return o.takeArguments(args) },
		RunE: func(cmd *cobra.Command, _ []string) error {
			return run(cmd.Context(), o)
		},
	}

	flags := cmd.Flags()
	o.list.Register(flags)
	flags.StringArrayVar(&o.proxies, importer.ProxyFlag, nil,
		"check the one proxy with this `URL` in place of a list, or env for the URL in "+importer.EnvProxy)
	o.sites.RegisterSites(flags)
	listflags.RegisterCompletions(cmd)
	flags.StringVar(&o.probe.URL, "probe-url", v1alpha1.DefaultProbeURL, "`URL` that is fetched through each entry")
	flags.BoolVar(&o.probe.ObserveExit, "observe-exit", false,
		"show each exit, its country, and whether it is shared or rotates; --probe-url must return the caller's address")
	flags.DurationVar(&o.probe.Timeout, "timeout", v1alpha1.DefaultProbeTimeout, "time limit of one probe or request")
	flags.IntVar(&o.concurrency, "concurrency", defaultConcurrency,
		"maximum `NUMBER` of probes at one time; the limit on open files can lower it")
	flags.StringVar(&o.rate, "rate", "",
		"`RATE` of the requests to URL over all entries, such as 30/m (default: the Site's total rate, or "+
			defaultRate+")")
	flags.StringVar(&o.workingFile, "write-working", "",
		"write the working entries with their passwords to `FILE`, with mode 0600; a name that ends in .json also keeps their attributes")
	return cmd
}

func (o *Options) takeArguments(args []string) error {
	switch {
	case len(o.proxies) > 1:
		return errors.New("--proxy takes one proxy; put several into a list")
	case len(o.proxies) == 1 && len(args) > 1,
		len(o.proxies) == 1 && len(args) == 1 && !strings.Contains(args[0], "://"):
		return errors.New("--proxy takes the place of the list, so give at most the URL of a site")
	case len(o.proxies) == 1:
	case len(args) < 1 || len(args) > 2:
		return errors.New("give one list or --proxy, and optionally the URL of a site, as in epx check list.txt https://shop.example/")
	default:
		o.location = args[0]
		args = args[1:]
	}

	if len(args) == 1 {
		o.siteURL = args[0]
	}
	return nil
}

func (o *Options) readEntries(ctx context.Context) ([]proxylist.Entry, proxylist.Problems, error) {
	if len(o.proxies) == 0 {
		return o.list.Read(ctx, o.In, o.Notes, o.location)
	}
	entries, err := o.list.ReadProxy(o.Notes, o.proxies[0])
	return entries, nil, err
}

func (o *Options) validate() error {
	switch {
	case !importer.IsProbeURL(o.probe.URL):
		return exit.Usagef("--probe-url must be an http or https URL without credentials or a fragment")
	case o.probe.ObserveExit && o.probe.URL == v1alpha1.DefaultProbeURL:
		return exit.Usagef("--observe-exit needs a --probe-url that returns the caller's address, such as https://www.cloudflare.com/cdn-cgi/trace")
	case o.probe.Timeout < minTimeout || o.probe.Timeout > maxTimeout:
		return exit.Usagef("--timeout must be from 100ms to 5m")
	case o.concurrency < 1 || o.concurrency > maxConcurrency:
		return exit.Usagef("--concurrency must be from 1 to %d", maxConcurrency)
	case o.siteURL == "" && o.rate != "":
		return exit.Usagef("--rate needs the URL of a site after the list")
	case o.siteURL == "" && len(o.sites.Files) > 0:
		return exit.Usagef("-f needs the URL of a site after the list")
	case isSameFile(o.location, o.workingFile):
		return exit.Usagef("--write-working must name another file than the list, because entries that fail only now would be lost")
	}
	return checkWritable(o.workingFile)
}

func run(ctx context.Context, o *Options) error {
	if err := o.validate(); err != nil {
		return err
	}
	inputs, err := o.sites.ReadWithoutList(ctx, o.Streams, o.Namespace())
	if err != nil {
		return err
	}
	o.probe.CABundle = inputs.SiteCA
	var page *sitePage
	if o.siteURL != "" {
		if page, err = newSitePage(o.siteURL, o.rate, o.probe, inputs); err != nil {
			return err
		}
	}
	listed, invalid, err := o.readEntries(ctx)
	if err != nil {
		return err
	}

	c := newChecker(o, inputs.Via)
	entries := newEntries(listed)
	c.probeAll(ctx, entries)
	c.recheck(ctx, entries)
	c.failLeaks(ctx, entries, o.probe, rate.NewLimiter(rate.Inf, 1))
	if page != nil {
		c.visitAll(ctx, entries, page)
	}

	// A failure of --via would be the cause in every row, so it gets one message and no table.
	if i := slices.IndexFunc(entries, func(e *entry) bool { return e.probe.AtVia }); i >= 0 {
		return exit.Unreachablef("%s", entries[i].probe.Message)
	}

	// An interrupted check still prints what it has found.
	r := newReport(entries, invalid, o.probe.ObserveExit, page != nil)
	if err := errors.Join(r.print(o.Streams), ctx.Err()); err != nil {
		return err
	}
	if inputs.Via != nil && min(len(entries), c.concurrency) > 1 {
		warnOfFullVia(o.Notes, entries)
	}
	if len(r.working) == 0 {
		return fmt.Errorf("%w%s", noneWorks(entries), viaHint(entries, inputs.Via))
	}
	if o.workingFile == "" {
		return nil
	}
	if err := writeList(o.workingFile, r.working); err != nil {
		return fmt.Errorf("--write-working: %w", err)
	}
	fmt.Fprintf(o.Notes, "Wrote the working entries to %s.\n", o.workingFile)
	return nil
}
