package cli

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/net/http/httpguts"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/compare"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/site/siteobject"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// comparisonFlags are the flags of doctor --compare.
type comparisonFlags struct {
	enabled bool
	headers []string
	ca      caSource
}

func (c *comparisonFlags) register(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&c.enabled, "compare", false, "fetch URL through a few exits of each group, and say how the site blocks")
	cmd.Flags().StringArrayVarP(&c.headers, "header", "H", nil, "send `'NAME: VALUE'` with --compare, such as your crawler's User-Agent; can be repeated")
	c.ca.register(cmd)
}

func (c *comparisonFlags) given() bool { return len(c.headers) > 0 || c.ca.allowHTTP }

// header does not repeat an invalid field, because it can hold a secret.
func (c *comparisonFlags) header() (http.Header, error) {
	header := http.Header{}
	for _, field := range c.headers {
		name, value, ok := strings.Cut(field, ":")
		if !ok || !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
			return nil, usagef("--header must have the form 'NAME: VALUE'")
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

func (d *doctor) compare(cmd *cobra.Command) error {
	c, err := d.prepareComparison(cmd.Context())
	if err != nil {
		return err
	}
	for _, g := range c.groups {
		if g.Metered && !g.Barred() {
			fmt.Fprintf(d.notes, "Sending up to %d requests through %s, which has a price per GB.\n", 3*len(g.Exits), printable(d.groupName(g), ""))
		}
	}
	if err := c.fetcher.Fetch(cmd.Context(), c.groups); err != nil {
		return err
	}
	report := compare.Decide(c.question, c.groups)
	report.Notes = append(report.Notes, c.notes...)
	w := cmd.OutOrStdout()
	if err := d.print(w, report, func() { d.printComparison(w, report) }); err != nil || report.Finding == compare.Works {
		return err
	}
	return &exitError{code: exitFailed}
}

func (d *doctor) prepareComparison(ctx context.Context) (*comparison, error) {
	if d.site == nil {
		return nil, usagef("--compare needs a URL")
	}
	host, err := client.CanonicalTarget(d.site.Hostname())
	if err != nil {
		return nil, usagef("the URL's host name is invalid")
	}
	header, err := d.comparison.header()
	if err != nil {
		return nil, err
	}
	if d.client, err = d.api(ctx); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, kubeTimeout)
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
			URL: shown(d.site), Host: host, TLS: d.site.Scheme == "https", Partial: omitted > 0 || len(d.proxies) < visible, Home: d.homeNamespace(),
			Served: d.hasServed(ctx, host),
		},
		fetcher: compare.Fetcher{URL: d.site, Header: header, Dial: d.dial, User: d.gateway.url.User, Roots: d.siteRoots(), ReadsSites: fleet.Sites != nil},
	}
	if ca, err := d.comparison.ca.accept(d.client, d.gateway.access); err != nil {
		c.notes = append(c.notes, fmt.Sprintf("Nothing was inspected, because %s.", err))
	} else {
		c.fetcher.Inspect = c.fetcher.Roots.AppendCertsFromPEM(ca)
	}
	if fleet.Sites == nil {
		c.notes = append(c.notes, "epx cannot read the Sites, so the control is / and only the built-in rules apply to uninspected responses.")
	}
	if omitted > 0 {
		c.notes = append(c.notes, counted(omitted, "more group was", "more groups were")+" not tried; select others with --pool or --attr.")
	}
	return c, nil
}

// hasServed reports whether the operator remembers a page from host. It ignores errors, because the result only removes a hint.
func (d *doctor) hasServed(ctx context.Context, host string) bool {
	activity, _ := d.client.Activity(ctx, client.ActivityQuery{Site: host})
	return slices.ContainsFunc(activity.Rows, func(row client.ActivityRow) bool { return !row.LastPageAt.IsZero() })
}

func (d *doctor) fleetFor(ctx context.Context, host string) (f compare.Fleet, err error) {
	f.Host = host
	f.Available = slices.DeleteFunc(slices.Clone(d.proxies), func(p client.Proxy) bool { return !available(p) })
	f.Unavailable = slices.DeleteFunc(slices.Clone(d.proxies), available)
	f.Sites = d.readSites(ctx)
	if f.Blocked, err = d.client.BlockedGroups(ctx); err != nil {
		return f, err
	}
	if f.Paced, err = d.client.PacedTargets(ctx); err != nil {
		return f, err
	}
	f.Cooldowns, err = d.cooldowns(ctx, d.client, host)
	return f, err
}

// readSites returns nil if there may be Sites that the user cannot read.
func (d *doctor) readSites(ctx context.Context) *site.Index {
	var list v1alpha1.SiteList
	if err := d.listOf(ctx, d.client, &list); err != nil && !meta.IsNoMatchError(err) {
		return nil
	}
	var specs []*site.Spec
	for i := range list.Items {
		specs = append(specs, siteobject.Spec(&list.Items[i]))
	}
	return site.NewIndex(specs)
}

// siteRoots returns the system's roots, which SSL_CERT_FILE can replace, and those that the local installation adds.
func (d *doctor) siteRoots() *x509.CertPool {
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	if dir, up, _ := d.local(); up != nil {
		for _, path := range []string{dir.DemoCertificate(), dir.SiteCA()} {
			certificates, _ := os.ReadFile(path) // Without these files of the data directory, the requests fail and say why.
			roots.AppendCertsFromPEM(certificates)
		}
	}
	return roots
}

// groupName returns kind/name, with the namespace before the name unless it is the user's.
func (d *doctor) groupName(g compare.Group) string {
	kind, name, _ := strings.Cut(g.ID, "/")
	return kind + "/" + d.displayName(g.Namespace, name)
}

func (d *doctor) printComparison(w io.Writer, r compare.Report) {
	var rows [][]any
	header := "GROUP TIER PROXY INSPECTED UNINSPECTED CONTROL"
	mirrored := false
	for _, g := range r.Groups {
		exits := g.Exits
		if len(exits) == 0 {
			exits = []compare.Exit{{}}
		}
		for _, e := range exits {
			rows = append(rows, []any{d.groupName(g), g.Tier, e.Proxy, responseCell(e.Inspected), responseCell(e.Uninspected), responseCell(e.Control), responseCell(e.Mirrored)})
			mirrored = mirrored || e.Mirrored != compare.Response{}
		}
	}
	if mirrored {
		header += " MIRRORED"
	}
	table(w, header, rows, func(row []any) []any { return row[:len(strings.Fields(header))] })
	printPages(w, r.Groups)
	line := func(label, text string) { fmt.Fprintf(w, "%-9s%s\n", label, printable(text, "")) }
	fmt.Fprintln(w)
	line("Finding", r.Message)
	if len(r.Rules) > 0 {
		line("Rule", strings.Join(r.Rules, ", "))
	}
	for _, note := range r.Notes {
		line("Note", note)
	}
	line("Next", r.Next.Text+":")
	var words []string
	for _, word := range r.Next.Command {
		words = append(words, shellQuote(word))
	}
	line("", strings.Join(words, " "))
}

// printPages lists the size and title of each response, which show a block page that no rule knows.
func printPages(w io.Writer, groups []compare.Group) {
	var rows [][]any
	add := func(proxy, request string, r compare.Response) {
		size := fmt.Sprint(r.Bytes)
		if r.Partial {
			size += "+"
		}
		if r.Status != 0 {
			rows = append(rows, []any{proxy, request, size, r.Title})
		}
	}
	for _, g := range groups {
		for _, e := range g.Exits {
			add(e.Proxy, "inspected", e.Inspected)
			add(e.Proxy, "uninspected", e.Uninspected)
			add(e.Proxy, "control", e.Control)
			add(e.Proxy, "mirrored", e.Mirrored)
		}
	}
	if len(rows) > 0 {
		fmt.Fprintln(w)
		table(w, "PROXY REQUEST BYTES TITLE", rows, func(row []any) []any { return row })
	}
}

func responseCell(r compare.Response) string {
	if r.Status == 0 {
		return cmp.Or(r.Error, string(r.Result))
	}
	return fmt.Sprintf("%d:%s", r.Status, r.Result)
}
