package doctor

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/net/http/httpguts"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/doctor/compare"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/report"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/route"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site/siteobject"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// comparisonFlags are the flags of doctor --compare.
type comparisonFlags struct {
	enabled bool
	headers []string
	ca      route.CASource
}

func (c *comparisonFlags) register(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&c.enabled, "compare", false,
		"fetch URL through a few exits of each group, and say how the site blocks")
	cmd.Flags().StringArrayVarP(&c.headers, "header", "H", nil,
		"send `'NAME: VALUE'` with --compare, such as your crawler's User-Agent; can be repeated")
	c.ca.Register(cmd)
}

func (c *comparisonFlags) given() bool { return len(c.headers) > 0 || c.ca.AllowHTTP }

// header does not repeat an invalid field, because it can hold a secret.
func (c *comparisonFlags) header() (http.Header, error) {
	header := http.Header{}
	for _, field := range c.headers {
		name, value, ok := strings.Cut(field, ":")
		if !ok || !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
			return nil, exit.Usagef("--header must have the form 'NAME: VALUE'")
		}
		header.Add(name, strings.TrimSpace(value))
	}

	// Go's default differs between HTTP/1.1 and HTTP/2, which would look like a block of the handshake.
	header.Set("User-Agent", cmp.Or(header.Get("User-Agent"), "epx"))
	return header, nil
}

// comparison is ready to be sent.
type comparison struct {
	question compare.Question
	groups   []compare.Group
	fetcher  compare.Fetcher
	// notes say what it cannot find out.
	notes []string
}

func (d *doctor) compare(ctx context.Context) error {
	c, err := d.prepareComparison(ctx)
	if err != nil {
		return err
	}

	for _, g := range c.groups {
		if g.Metered && !g.Barred() {
			fmt.Fprintf(d.Notes, "Sending up to %d requests through %s, which is metered.\n",
				3*len(g.Exits), output.Printable(d.groupName(g), ""))
		}
	}

	if err := c.fetcher.Fetch(ctx, c.groups); err != nil {
		return err
	}

	report := compare.Decide(c.question, c.groups)
	report.Notes = append(report.Notes, c.notes...)
	w := d.Out
	if err := d.Print(report, func() { d.printComparison(w, report) }); err != nil || report.Finding == compare.Works {
		return err
	}
	return exit.Silent(exit.Failed)
}

func (d *doctor) prepareComparison(ctx context.Context) (*comparison, error) {
	if d.site == nil {
		return nil, exit.Usagef("--compare needs a URL")
	}

	host, err := client.CanonicalTarget(d.site.Hostname())
	if err != nil {
		return nil, exit.Usagef("the URL's host name is invalid")
	}

	header, err := d.comparison.header()
	if err != nil {
		return nil, err
	}
	if d.client, err = d.Installation.API(ctx); err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, factory.KubeTimeout)
	defer cancel()

	if _, err := d.checkToken(ctx); err != nil {
		return nil, err
	}

	visible := len(d.proxies)
	if _, err := d.selectProxies(); err != nil {
		_, _ = d.checkProviders(ctx) // It lists the pools.
		return nil, cmp.Or(d.emptyPool(), err)
	}
	if _, err := d.reachGateway(ctx); err != nil {
		return nil, err
	}

	fleet, err := d.fleetFor(ctx, host)
	if err != nil {
		return nil, err
	}

	groups, omitted := compare.Sample(fleet)
	c := &comparison{
		groups: groups,
		question: compare.Question{
			URL: output.RedactedURL(d.site), Host: host, TLS: d.site.Scheme == "https",
			Partial: omitted > 0 || len(d.proxies) < visible, Home: d.Installation.HomeNamespace(),
			Served: d.hasServed(ctx, host), RefusesExits: d.isRefusingExits(ctx, host), Installation: d.client.Advice(),
		},
		fetcher: compare.Fetcher{
			URL:        d.site,
			Header:     header,
			Dial:       d.dial,
			User:       d.gateway.URL.User,
			Roots:      d.siteRoots(),
			ReadsSites: fleet.Sites != nil,
		},
	}

	if ca, err := d.comparison.ca.Accept(d.client, d.gateway.Access); err != nil {
		c.notes = append(c.notes, fmt.Sprintf("Nothing was inspected, because %s.", err))
	} else {
		c.fetcher.Inspect = c.fetcher.Roots.AppendCertsFromPEM(ca)
	}

	if fleet.Sites == nil {
		c.notes = append(c.notes,
			"epx cannot read the Sites, so the control is / and only the built-in rules apply to uninspected responses.")
	}

	if omitted > 0 {
		c.notes = append(c.notes, output.Counted(omitted, "more group was", "more groups were")+
			" not tried; select others with --pool or --attr.")
	}
	return c, nil
}

// hasServed reports whether the operator remembers a page from host. It ignores errors, because the
// result only removes a hint.
func (d *doctor) hasServed(ctx context.Context, host string) bool {
	activity, _ := d.client.Activity(ctx, client.ActivityQuery{Site: host})
	return slices.ContainsFunc(activity.Rows, func(row client.ActivityRow) bool { return !row.LastPageAt.IsZero() })
}

// isRefusingExits reports whether the gateway has paused exits because host refuses them. It
// ignores errors, as hasServed does.
func (d *doctor) isRefusingExits(ctx context.Context, host string) bool {
	status, _ := d.client.SiteStatus(ctx)
	return slices.ContainsFunc(status.Findings, func(f client.SiteFinding) bool {
		return f.Target == host && diagnosis.IsUndecided(f)
	})
}

func (d *doctor) fleetFor(ctx context.Context, host string) (f compare.Fleet, err error) {
	f.Host = host
	f.Available = slices.DeleteFunc(slices.Clone(d.proxies), func(p client.Proxy) bool { return !report.Available(p) })
	f.Unavailable = slices.DeleteFunc(slices.Clone(d.proxies), report.Available)
	f.Sites = d.readSites(ctx)
	if f.Blocked, err = d.client.BlockedGroups(ctx); err != nil {
		return f, err
	}
	if f.Paced, err = d.client.PacedTargets(ctx); err != nil {
		return f, err
	}
	f.Cooldowns, err = d.client.CooldownsFor(ctx, host)
	return f, err
}

// readSites returns nil if there may be Sites that the user cannot read.
func (d *doctor) readSites(ctx context.Context) *site.Index {
	var list v1alpha1.SiteList
	if err := d.client.Objects().List(ctx, &list); err != nil && !meta.IsNoMatchError(err) {
		return nil
	}

	var specs []*site.Spec
	for i := range list.Items {
		specs = append(specs, siteobject.Spec(&list.Items[i]))
	}
	return site.NewIndex(specs)
}

// siteRoots returns the system's roots, which SSL_CERT_FILE can replace, and those that the local
// installation adds.
func (d *doctor) siteRoots() *x509.CertPool {
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}

	for _, path := range d.Installation.SiteCAFiles() {
		// Without these files of the data directory, the requests fail and say why.
		certificates, _ := os.ReadFile(path)
		roots.AppendCertsFromPEM(certificates)
	}
	return roots
}
