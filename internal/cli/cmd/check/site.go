package check

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/health"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/sitestatus"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/embedded"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/importer"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/manifest"
)

const (
	defaultRate = "2/s"
	// siteTries allows for proxies that drop some connections at random. A request that the site
	// has responded to is not repeated.
	siteTries = 2
)

// treatment is what a site does with an entry.
type treatment string

const (
	served      treatment = "Served"
	limited     treatment = "Limited"
	blocked     treatment = "Blocked"
	siteError   treatment = "Error"
	unreachable treatment = "Unreachable"
)

// visit is the result of asking the site through one entry.
type visit struct {
	Result        treatment `json:"result"`
	Status        int       `json:"status,omitempty"`
	Cause         string    `json:"cause,omitempty"`
	LatencyMillis int64     `json:"latencyMillis,omitempty"`
}

// sitePage is the user's URL with the rules that apply to it.
type sitePage struct {
	url     *url.URL
	request v1alpha1.Probe
	rules   site.Site
	rate    site.Rate
}

func newSitePage(address, statedRate string, probe v1alpha1.Probe, inputs embedded.Inputs) (*sitePage, error) {
	address, _, _ = strings.Cut(address, "#")
	parsed, err := url.Parse(address)
	if err != nil || !importer.IsProbeURL(address) {
		return nil, exit.Usagef("the site's URL must start with https:// or http://, and have no credentials")
	}

	var specs []*site.Spec
	for _, s := range inputs.Objects.Sites {
		spec, _ := sitestatus.TrustedSpec(s)
		specs = append(specs, spec)
	}

	host := message.CanonicalHost(parsed.Hostname())
	p := &sitePage{url: parsed, rules: site.NewIndex(specs).Find(inputs.Namespace, host)}
	p.request = v1alpha1.Probe{
		URL:                address,
		Timeout:            probe.Timeout,
		CABundle:           probe.CABundle,
		InsecureSkipVerify: p.rules.SkipsVerification(host),
	}

	chosen, err := manifest.ParseRate(cmp.Or(statedRate, p.rules.RateLimit().Total.String(), defaultRate))
	if err != nil {
		return nil, exit.Usagef("--rate %w", err)
	}
	p.rate, err = site.ParseRate(string(chosen))
	return p, err
}

// visitAll requests the page through each entry that has passed its probe.
func (c *checker) visitAll(ctx context.Context, entries []*entry, page *sitePage) {
	entries = passing(entries)
	if len(entries) == 0 || ctx.Err() != nil {
		return
	}

	fmt.Fprintf(c.notes, "Asking %s through %s at %s (--rate).\n",
		page.url.Host, output.Counted(len(entries), "entry", "entries"), page.rate)
	bar := newProgress(c.notes, "Asking the site", len(entries))
	defer bar.erase()

	turns := rate.NewLimiter(rate.Every(page.rate.Interval()), 1)
	c.each(ctx, entries, func(e *entry) {
		e.visit = c.visit(ctx, e, page, turns)
		bar.add(1)
	})
	c.failLeaks(ctx, entries, page.request, turns)
}

// visit returns the zero value if it is interrupted.
func (c *checker) visit(ctx context.Context, e *entry, page *sitePage, turns *rate.Limiter) visit {
	var response *health.Response
	e.forwarded = nil
	target := e.target(page.request)
	target.OnResponse = func(r *health.Response) { response = r }
	for try := 1; turns.Wait(ctx) == nil; try++ {
		result := c.prober.Probe(ctx, target)
		switch {
		case result.AtVia:
			e.probe = result
			return visit{}
		case result.Inconclusive:
			return visit{}
		case response != nil:
			e.forwarded = forwardedAddresses(response.Body.Content)
			return page.judge(response, result)
		case try == siteTries || result.Reason == v1alpha1.ReasonTimeout:
			return visit{Result: unreachable, Cause: causeOf(result)}
		}
	}
	return visit{}
}

// judge applies the gateway's rules to a response.
func (p *sitePage) judge(r *health.Response, result health.Result) visit {
	path := p.url.RequestURI()
	summary := p.rules.Summarize(path,
		&message.Response{Head: r.Head, Body: &message.Buffer{Content: r.Body.Content}}, time.Now())
	request := &message.Request{Method: http.MethodGet, Path: path}
	summary = p.rules.CheckExpected(summary, request, &r.Head, func() message.Prefix { return r.Body })

	v := visit{Result: served, Status: r.Head.Status, Cause: summary.Rule, LatencyMillis: millis(result.Latency)}
	if v.Cause == "" && v.Status >= http.StatusMultipleChoices {
		v.Cause = fmt.Sprint("status ", v.Status)
	}
	switch {
	case summary.Outcome == site.Limited:
		v.Result = limited
	case summary.Outcome == site.Refused, summary.Outcome == site.Unwelcome:
		v.Result = blocked
	case summary.Outcome == site.Failed, summary.Grade == site.Erred:
		v.Result = siteError
	case !result.OK && result.Reason != v1alpha1.ReasonUnexpectedStatus: // The body has broken off.
		v.Result = siteError
		v.Cause = causeOf(result)
	}
	if summary.HasRetryAfter {
		v.Cause += fmt.Sprintf("; the site asks to wait %s", summary.RetryAfter.Round(time.Second))
	}
	return v
}
