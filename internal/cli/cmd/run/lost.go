package run

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/monitor"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/report"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/losses"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/sitestatus"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/apiobjects"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// The notes name mostNamedLosses URLs, each with up to longestNamedURL bytes.
const mostNamedLosses, longestNamedURL = 3, 200

// describeLosses returns the lines about the losses of an unattended run.
func (o *Options) describeLosses(
	lost *losses.Report, turnedAway monitor.TurnedAway, unknown []losses.Copies,
) (lines []string) {
	if lost.Count > 0 {
		lines = append(lines, o.countLosses(lost))
	}
	if len(lost.URLs) > 0 {
		lines = append(lines, nameFirstLosses(lost.URLs))
	}

	connections := func(count int64, what string) {
		if count > 0 {
			lines = append(lines,
				"the losses include "+output.Counted(int(count), "connection", "connections")+" that "+what)
		}
	}
	connections(turnedAway.AtLogin, "failed at the gateway's login or TLS handshake")
	connections(turnedAway.Unserved, "could not reach the gateway, or found it full or not ready")
	connections(turnedAway.BadHeads, "sent a request whose head was malformed or too large")

	for _, copies := range unknown[:min(len(unknown), mostSummarizedSites)] {
		lines = append(lines,
			fmt.Sprintf("the losses include %s of %s that are probably one block page; if it is a real page, add the rule %s to a Site for that host",
				output.Counted(int(copies.Responses), "response",
					"responses"), copies.Host, acceptingRule(&copies.UnknownPage)))
	}
	if other := lost.Other.Count; other > 0 {
		lines = append(lines,
			output.Counted(int(other), "other request of a browser has", "other requests of a browser have")+
				" failed or been cancelled, which is no loss; see lost.other in --summary-file")
	}
	return lines
}

func (o *Options) countLosses(lost *losses.Report) string {
	line := output.Counted(int(lost.Count), "URL is", "URLs are") + " lost"
	hasRanges := slices.ContainsFunc(lost.URLs, func(l losses.Loss) bool { return l.Range != "" })
	if lost.Unlisted > 0 || hasRanges { // Such a loss may be a connection, or one of several responses for a URL.
		line = "the run has " + output.Counted(int(lost.Count), "loss", "losses")
	}
	line += fmt.Sprintf(" (%.1f%%)", lost.Percent)

	switch {
	case len(lost.URLs) == 0:
	case o.job != nil && lost.Unlisted == 0:
		line += "; epx get runs " + o.job.Name + " -o json lists lost URLs"
	case o.unattended.summaryFile == "" && o.job == nil && !o.printsDocument():
		line += "; --summary-file lists lost URLs"
	case lost.Unlisted > 0:
		line += fmt.Sprintf("; the summary lists only %d of them", len(lost.URLs))
	}
	return line
}

func nameFirstLosses(lost []losses.Loss) string {
	var named []string
	for _, loss := range lost[:min(len(lost), mostNamedLosses)] {
		name := publicPart(loss.URL)
		if name != loss.URL {
			name += "…"
		}

		why := loss.Error
		if why == "" {
			why = fmt.Sprint(loss.Cause, ", ", loss.Status)
		}
		if loss.Range != "" {
			why = loss.Range + ": " + why
		}
		named = append(named, name+" ("+why+")")
	}
	return "lost first: " + strings.Join(named, ", ")
}

// publicPart cuts a URL where epx requests does, because the notes often end up in a log that others
// can read, and a query or a path parameter can be a secret.
func publicPart(lostURL string) string {
	if i := strings.IndexAny(lostURL, "?#;"); i >= 0 {
		lostURL = lostURL[:i]
	}
	return lostURL[:min(len(lostURL), longestNamedURL)]
}

// acceptingRule returns the rule of a Site under which the page is no unknown page.
func acceptingRule(page *losses.UnknownPage) string {
	match := fmt.Sprintf("status: [%d], pathPrefix: PATH", page.Status)
	switch hasText := gatewayapi.IsRuleText(page.RuleText); {
	case hasText && page.Redirect:
		match = "header: {name: Location, contains: '" + page.RuleText + "'}"
	case hasText:
		match = "bodyContains: '" + page.RuleText + "'"
	}
	return "{match: {" + match + "}, result: ok}"
}

// adviseOnRedirected suggests a session if some URLs are lost because they were redirected to
// themselves. A site does that to set a cookie, and does it again for each new address if it ties
// the cookie to one.
func (o *Options) adviseOnRedirected(notes io.Writer, lost []losses.Loss) {
	count := 0
	for _, loss := range lost {
		if loss.Cause == losses.Redirected {
			count++
		}
	}
	if count == 0 {
		return
	}

	advice := "if the site ties a cookie to an address, use --session NAME"
	if o.route.Session != "" {
		advice = "check that the client keeps cookies and follows such a redirect"
	}
	fmt.Fprintf(notes, "epx: %s; %s\n",
		output.Counted(count, "URL ended with a redirect to itself", "URLs ended with a redirect to themselves"), advice)
}

// adviseOnUnauthorized says how to accept the first URLs that are lost with 401, if there are any.
func (o *Options) adviseOnUnauthorized(ctx context.Context, notes io.Writer, lost []losses.Loss, from source) {
	host, paths := firstUnauthorized(lost)
	if len(paths) == 0 {
		return
	}
	if where, err := o.siteOf(ctx, from.api, host); err == nil { // Otherwise the command could be wrong.
		report.WriteRemedy(notes, "epx: ", diagnosis.AcceptUnauthorized(where, from.advice, paths))
	}
}

// firstUnauthorized returns the first host that has sent 401, and the first of its paths that did.
func firstUnauthorized(lost []losses.Loss) (host string, paths []string) {
	for _, loss := range lost {
		if loss.Cause != losses.Denied || loss.Status != http.StatusUnauthorized {
			continue
		}
		u, err := url.Parse(publicPart(loss.URL))
		if err != nil || !diagnosis.IsPlainURL(u) {
			continue
		}
		if u.Path == "/" { // As a prefix, it would accept every 401 of the host.
			continue
		}

		name, path := message.CanonicalHost(u.Hostname()), u.EscapedPath()
		if len(paths) == 0 {
			host = name
		}
		if name == host && !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
		if len(paths) == mostNamedLosses {
			break
		}
	}
	return host, paths
}

// siteOf names the namespace of the run's proxies, and the Site that applies to host there.
func (o *Options) siteOf(ctx context.Context, c *client.Client, host string) (client.SiteFinding, error) {
	where := client.SiteFinding{Target: host, Namespace: o.Installation.HomeNamespace()}
	for p, err := range c.Proxies(ctx, client.ListOptions{
		Namespace: o.Namespace(),
		Selector:  o.route.Attributes,
		PageSize:  1,
	}) {
		if err != nil {
			return where, err
		}
		where.Namespace = p.Namespace
		break
	}

	sites, err := apiobjects.Sites(ctx, c, where.Namespace)
	specs := make([]*site.Spec, len(sites))
	for i := range sites {
		specs[i], _ = sitestatus.TrustedSpec(&sites[i])
	}
	switch spec := site.NewIndex(specs).Find(where.Namespace, host).Spec; {
	case spec == nil:
	case slices.Contains(spec.Hosts, site.AnyHost):
		where.AnyHostSite = spec.Name
	default:
		where.Site = spec.Name
	}
	return where, err
}
