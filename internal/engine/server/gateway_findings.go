package server

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/hostlist"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// maxReportedSpan bounds the durations that a gateway reports for its findings and waiting
// requests, so that they cannot overflow.
const maxReportedSpan = gatewayapi.Millis(365 * 24 * time.Hour / time.Millisecond)

const maxSectionBytes = 256

// findingViewOf converts a gateway's conclusion about a site, which was reported age ago, into its
// form in API responses.
func findingViewOf(f *gatewayapi.Finding, age time.Duration) client.SiteFinding {
	return client.SiteFinding{
		Namespace: f.Namespace, Target: f.Host, Section: f.Section,
		Conclusion: string(f.Conclusion), Sign: f.Sign, Login: f.Login,
		Seconds: f.For.Duration().Seconds(), PausedExits: f.Exits, Hosts: f.Hosts, Responses: f.Responses,
		Title: f.Page.Title, Redirect: f.Page.Redirect, RuleText: f.Page.RuleText,
		Platform: f.Platform, Header: f.Header, Unsure: f.Unsure, ForbiddenPath: f.ForbiddenPath,
		EndsInSeconds:        max(f.EndsIn.Duration()-age, 0).Round(time.Millisecond).Seconds(),
		TimeoutSeconds:       f.Timeout.Duration().Seconds(),
		EnoughTimeoutSeconds: f.EnoughTimeout.Duration().Seconds(),
		EnoughConnections:    f.EnoughConnections,
	}
}

// mergeKey returns the key by which several gateways' findings (conclusions about a site) are
// merged. Findings with the same key are shown as a single finding.
func mergeKey(f *gatewayapi.Finding) gatewayapi.Finding {
	switch { // In these cases Host is only an example, and differs between gateways.
	case f.Conclusion == gatewayapi.NeverServed:
		return gatewayapi.Finding{Principal: f.Principal, Conclusion: f.Conclusion}
	case f.Conclusion == gatewayapi.SharedLimit:
		return gatewayapi.Finding{Namespace: f.Namespace, Header: f.Header, Conclusion: f.Conclusion}
	case f.Platform != "":
		return gatewayapi.Finding{Namespace: f.Namespace, Platform: f.Platform, Conclusion: f.Conclusion}
	}

	return gatewayapi.Finding{
		Namespace:  f.Namespace,
		Host:       f.Host,
		Section:    f.Section,
		Conclusion: f.Conclusion,
		Login:      f.Login,
	}
}

// findingTable holds, for each gateway, the findings (conclusions about sites and proxies), the
// waiting requests and the paused exits that it has reported. A gateway that reports none of these
// has no entry. The zero value is an empty table.
type findingTable struct {
	mu        sync.Mutex
	byGateway map[string]reportedFindings
}

// reportedFindings holds the validated parts of one gateway report. They never change.
type reportedFindings struct {
	at       time.Time
	findings []gatewayapi.Finding
	waiting  []gatewayapi.Waiting
	proxies  []proxyFinding
	// pauses lists the exits that the gateway has stopped using for a site. It has both the pauses
	// that the gateway shares with other gateways and the pauses that apply only to itself.
	pauses []gatewayapi.Pause
}

// record stores the conclusions about sites and proxies, the waiting requests and the paused exits
// in the report r, in place of the gateway's earlier ones. It also forgets the gateways that have
// stopped reporting.
func (t *findingTable) record(gateway string, r *gatewayapi.Report, now time.Time) {
	if !replacesState(r) {
		return
	}

	// Findings about proxies, misjudged pages, missing sessions and whole crawls stay true when their
	// gateway shuts down. They are kept, because the summary of epx run reads them afterwards.
	reported := reportedFindings{at: now, proxies: proxyFindingsOf(r), findings: findingsOf(r)}
	if r.Leaving {
		reported.findings = slices.DeleteFunc(reported.findings, func(f gatewayapi.Finding) bool {
			return !isAboutCrawl(f.Conclusion) && !f.Conclusion.AdvisesSession() && !f.Conclusion.IsWarning()
		})
	} else {
		reported.waiting = waitingOf(r)
		reported.pauses = slices.Concat(wellFormed(r.Pauses), wellFormed(r.OwnPauses))
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	maps.DeleteFunc(t.byGateway, func(id string, old reportedFindings) bool { return id == gateway || old.stale(now) })
	if len(reported.findings)+len(reported.waiting)+len(reported.proxies)+len(reported.pauses) == 0 {
		return
	}
	if t.byGateway == nil {
		t.byGateway = map[string]reportedFindings{}
	}
	t.byGateway[gateway] = reported
}

// isAboutCrawl reports whether the gateway's conclusion c is about many hosts of a crawl, and so
// belongs to no single site.
func isAboutCrawl(c gatewayapi.Conclusion) bool {
	return c == gatewayapi.NeverServed || c == gatewayapi.SharedLimit
}

func (r reportedFindings) stale(now time.Time) bool { return now.Sub(r.at) > lease.GatewaySilence }

// current returns the last report of each gateway that is still reporting, in a fixed order.
func (t *findingTable) current(now time.Time) (reports []reportedFindings) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(t.byGateway)) {
		if r := t.byGateway[id]; !r.stale(now) {
			reports = append(reports, r)
		}
	}
	return reports
}

// findings returns the merged findings that the requests of principal have run into, or all
// findings if principal is empty, sorted by target. visible returns the namespaces to include, and
// is called only if there is a finding.
func (t *findingTable) findings(principal string, visible func() map[string]bool, now time.Time) []client.SiteFinding {
	namespaces := sync.OnceValue(visible)
	merged := map[gatewayapi.Finding]client.SiteFinding{}
	reports := t.current(now)
	examples := examplesOf(reports, principal)
	for _, r := range reports {
		for _, f := range r.findings {
			if !isOwn(principal, f.Principal) || !namespaces()[f.Namespace] {
				continue
			}

			f.Host = cmp.Or(examples[platformID{f.Namespace, f.Platform}], f.Host)
			key := mergeKey(&f)
			view := findingViewOf(&f, now.Sub(r.at))
			if other, known := merged[key]; known {
				view = mergeFindings(other, view)
			}
			merged[key] = view
		}
	}

	return slices.SortedFunc(maps.Values(merged), func(a, b client.SiteFinding) int {
		return cmp.Or(cmp.Compare(a.Target, b.Target),
			cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Conclusion, b.Conclusion),
			cmp.Compare(a.Section, b.Section), cmp.Compare(a.Sign, b.Sign), cmp.Compare(a.Hosts, b.Hosts),
			cmp.Compare(a.Platform, b.Platform), cmp.Compare(a.Header, b.Header))
	})
}

// mergeFindings combines two gateways' findings that have the same conclusion. Sign, which says how
// the site shows the problem, comes from the finding with the later stated end, or else from the
// older finding. The result is not Unsure if one gateway is certain, but only if that gateway has
// seen the chosen Sign.
func mergeFindings(a, b client.SiteFinding) client.SiteFinding {
	sameSign := a.Sign == b.Sign
	bothUnsure := a.Unsure && b.Unsure
	if cmp.Or(cmp.Compare(b.EndsInSeconds, a.EndsInSeconds), cmp.Compare(b.Seconds, a.Seconds)) > 0 {
		a.Sign = b.Sign
		a.Title, a.Redirect, a.RuleText = b.Title, b.Redirect, b.RuleText
		a.Unsure = b.Unsure
	}

	if sameSign {
		a.Unsure = bothUnsure
	}
	a.Responses += b.Responses
	a.Seconds = max(a.Seconds, b.Seconds)
	a.PausedExits = max(a.PausedExits, b.PausedExits)
	a.EndsInSeconds = max(a.EndsInSeconds, b.EndsInSeconds)

	// Several gateways may count the same host of a crawl, so the result is the maximum and not the sum.
	a.Hosts = max(a.Hosts, b.Hosts)

	// The client timeout and number of connections that the finding recommends must work at every
	// gateway.
	a.TimeoutSeconds = leastKnown(a.TimeoutSeconds, b.TimeoutSeconds)
	a.EnoughTimeoutSeconds = max(a.EnoughTimeoutSeconds, b.EnoughTimeoutSeconds)
	a.EnoughConnections = leastKnown(a.EnoughConnections, b.EnoughConnections)
	return a
}

// leastKnown returns the smaller of a and b, ignoring a value of 0. It returns 0 if both are 0.
func leastKnown[N int | float64](a, b N) N { return cmp.Or(min(a, b), a, b) }

// waiting adds up the waiting requests of principal, or of all principals if it is empty, by target
// and cause. The longest wait comes first.
func (t *findingTable) waiting(principal string, now time.Time) []client.WaitingRequests {
	merged := map[client.WaitingRequests]client.WaitingRequests{}
	reports := t.current(now)
	examples := examplesOf(reports, principal)
	for _, r := range reports {
		replaced := examples.replacements(r.findings)
		for _, w := range r.waiting {
			if !isOwn(principal, w.Principal) {
				continue
			}
			key := client.WaitingRequests{Target: cmp.Or(replaced[ownHost{w.Principal, w.Host}], w.Host), Cause: string(w.Cause)}
			sum := cmp.Or(merged[key], key)
			sum.Requests += int64(w.Count)
			sum.WaitSeconds = max(sum.WaitSeconds, w.Longest.Duration().Seconds())
			merged[key] = sum
		}
	}

	return slices.SortedFunc(maps.Values(merged), func(a, b client.WaitingRequests) int {
		return cmp.Or(cmp.Compare(b.WaitSeconds, a.WaitSeconds),
			cmp.Compare(a.Target, b.Target), cmp.Compare(a.Cause, b.Cause))
	})
}

// findingsOf returns the findings about sites in a gateway's report, without malformed ones. It
// keeps a finding whose Conclusion is unknown, because a newer gateway may have sent it.
func findingsOf(r *gatewayapi.Report) (findings []gatewayapi.Finding) {
	for _, f := range firstOf(r.Findings, gatewayapi.MaxFindings) {
		if !hostlist.IsCanonical(f.Host) || !isWord(string(f.Conclusion)) ||
			max(len(f.Namespace), len(f.Principal)) > maxNameBytes {
			continue
		}
		if f.Section != "" && !isSection(f.Section) {
			continue
		}
		if f.Platform != "" && !platformName.MatchString(f.Platform) {
			continue
		}

		if f.Conclusion != gatewayapi.SharedLimit {
			f.Header = ""
		} else if !gatewayapi.IsHeaderText(f.Header) { // The header comes from a site, and epx prints it in a command.
			continue
		}

		if f.ForbiddenPath != site.PlainPrefix(f.ForbiddenPath) {
			// epx prints the path in a command, so it must be plain
			f.ForbiddenPath = ""
		}
		f.Sign = clipped(f.Sign, maxWordBytes)
		f.For = min(max(f.For, 0), maxReportedSpan)
		f.EndsIn = min(max(f.EndsIn, 0), maxReportedSpan)
		f.Exits = min(max(f.Exits, 0), maxReportedCount)
		f.Hosts = min(max(f.Hosts, 0), maxReportedCount)
		f.Timeout = min(max(f.Timeout, 0), maxReportedSpan)
		f.EnoughTimeout = min(max(f.EnoughTimeout, 0), maxReportedSpan)
		f.EnoughConnections = min(max(f.EnoughConnections, 0), maxReportedCount)
		f.Responses = min(max(f.Responses, 0), maxReportedCount)
		f.Page.Title = site.CleanTitle(f.Page.Title)
		if !gatewayapi.IsRuleText(f.Page.RuleText) {
			f.Page.RuleText = ""
		}
		findings = append(findings, f)
	}
	return findings
}

// waitingOf returns the waiting requests of a report, without malformed entries.
func waitingOf(r *gatewayapi.Report) (waiting []gatewayapi.Waiting) {
	for _, w := range firstOf(r.Waiting, gatewayapi.MaxWaiting) {
		if w.Count <= 0 || !hostlist.IsCanonical(w.Host) ||
			!isWord(string(w.Cause)) || len(w.Principal) > maxNameBytes {
			continue
		}
		w.Count = min(w.Count, maxReportedCount)
		w.Longest = min(max(w.Longest, 0), maxReportedSpan)
		waiting = append(waiting, w)
	}
	return waiting
}

// isSection reports whether text is a slash with at most one path segment, and has no query.
func isSection(text string) bool {
	segment, ok := strings.CutPrefix(text, "/")
	return ok && len(text) <= maxSectionBytes && !strings.ContainsAny(segment, "/?")
}

func isWord(text string) bool { return text != "" && len(text) <= maxWordBytes }
