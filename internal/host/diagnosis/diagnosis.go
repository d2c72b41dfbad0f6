// Package diagnosis says in words what a site does to a crawl, for epx and the console. It does no
// I/O. Its texts contain names that others have chosen, so callers must escape them.
package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// Site describes the recent traffic of one host.
type Site struct {
	Host string
	// Platform is set if Host is the example that stands for a platform.
	Platform string
	// Behaviour says what the site does, without a subject, such as "limits the rate (503)".
	// Effects says what that means for the crawl, and Evidence what the site has responded with.
	// Each can be empty.
	Behaviour, Effects, Evidence string
	// Conclusions name what is known of the site, and do not change with its figures.
	Conclusions []string
	// Stalled says that the crawl stands still, or that its requests have waited for long.
	Stalled bool
	Alert   Alert
	// RefusesExits says that the site refuses or drops some exits, and not only for their rate.
	RefusesExits bool
	// BypassesBlocks is the result of the function of that name.
	BypassesBlocks bool
	// Warnings are not a part of Behaviour.
	Warnings []Warning
	// Slowdown is nil unless turning learning off could speed the crawl up.
	Slowdown *Slowdown
	// Verdict leaves out what holds only while the crawl and its gateway run. It also leaves out the
	// warnings and the sessions, which have lines of their own in a summary.
	Verdict Verdict

	// ofPlatform has the clauses about Platform, which come before all others.
	ofPlatform string
	// waits is the clause of Effects about waiting requests.
	waits string
	// proxyRefusal says that the proxies refuse the host, and follows Effects.
	proxyRefusal string
	// sessions has the clauses about moved and missing sessions, which follow Effects.
	sessions string
	// uninspected has the clauses about the settings of a Site that do not hold, which come last.
	uninspected string
}

// Name identifies the site over time, which the example host of a platform does not.
func (s Site) Name() string { return cmp.Or(s.Platform, s.Host) }

// WithoutPageText leaves out what the warnings quote from the site's pages, which can be private.
func (s Site) WithoutPageText() Site {
	s.Warnings = slices.Clone(s.Warnings)
	for i := range s.Warnings {
		s.Warnings[i].Title = ""
		s.Warnings[i].RuleText = ""
	}
	return s
}

// NeedsAttention reports whether the site is worth a notification.
func (s Site) NeedsAttention() bool { return s.Alert.Gravity > Note }

// Describe takes a row of the activity by site. shorten drops a namespace that needs no mention
// from NAMESPACE/NAME.
func Describe(row *client.ActivityRow, shorten func(string) string) Site {
	// A missing session explains no rejection, so it must not replace the clauses that apply to a
	// site without a finding.
	ofSite := *row
	ofSite.Findings = slices.DeleteFunc(slices.Clone(row.Findings), advisesSession)
	d := describer{row: &ofSite, shorten: shorten}
	if row.Inspected != nil {
		d.seen = *row.Inspected
	}

	ofPlatform := d.platformClauses()
	behaviour := slices.Concat(d.conclusions(), []clause{d.deadHost()}, claims(d.blockedGroups(), d.bannedGroups(), d.banRate()))
	effects := slices.Concat(d.prohibitions(), claims(d.bans()), d.blockedRequests(),
		claims(d.refusals(), d.cooldowns(), d.pace(), d.oneExit(), cmp.Or(d.tier(), d.bypass())),
		[]clause{d.unserved(), d.noWholePage()})

	s := Site{
		Host:           row.Key,
		Behaviour:      inFull(behaviour...),
		Effects:        join(inFull(effects...), d.waits(), refusesHandshake.about(d)),
		Evidence:       Evidence(row),
		Conclusions:    describer{row: row}.conclusionNames(),
		Stalled:        d.standsStill() || d.longestWait() >= longWait || d.shows(standstill),
		RefusesExits:   d.shows(exitsFail),
		BypassesBlocks: BypassesBlocks(row),
		Warnings:       Warnings(row.Findings),
		Slowdown:       d.slowdown(),
		waits:          d.waits(),
		sessions:       sessions(row),
		proxyRefusal:   d.proxyRefusal(),
		uninspected:    d.uninspected(),
		Platform:       d.platform(),
		ofPlatform:     inFull(ofPlatform...),
	}
	if s.Platform != "" && s.Behaviour == "" { // The other figures are those of one host.
		s.Effects = join(d.pace(), d.waits())
	}

	if d.isHidden(allBlocks) {
		s.Behaviour = ""
		s.Effects = join(d.cooldowns(), d.tier(), d.waits())
	}
	s.Alert = d.alert(&s)
	s.Verdict = d.verdict(ofPlatform, behaviour, effects)
	return s
}

// Summary joins the warnings, the behaviour, the effects and the clauses about sessions. It is
// empty if nothing troubles the crawl.
func (s Site) Summary() string {
	var clauses []string
	for _, w := range s.Warnings {
		clauses = append(clauses, w.Behaviour())
	}

	ofHost := join(append(clauses, s.Behaviour)...)
	if s.ofPlatform != "" && ofHost != "" {
		ofHost = s.Host + " " + ofHost
	}
	return join(s.ofPlatform, ofHost, s.Effects, s.proxyRefusal, s.sessions, s.uninspected)
}

// Sentence is Summary with the host or its platform as its subject, and without a full stop.
func (s Site) Sentence() string {
	switch {
	case s.ofPlatform != "":
		return s.Summary()
	case s.Behaviour != "", len(s.Warnings) > 0:
		return s.Host + " " + s.Summary()
	case s.Effects != "", s.proxyRefusal != "", s.sessions != "", s.uninspected != "":
		return s.Host + ": " + s.Summary()
	}
	return ""
}

// Evidence counts the rejected tries and the control requests of any row. It is empty if there were
// none.
func Evidence(row *client.ActivityRow) string {
	var signs []string
	for _, r := range row.Rejections {
		signs = append(signs, fmt.Sprintf("%d with %s", r.Tries, r.Sign))
	}

	var rejected, controls string
	if len(signs) > 0 {
		rejected = "rejected tries: " + strings.Join(signs, ", ")
	}
	if i := row.Inspected; i != nil && i.Controls > 0 {
		controls = counted(i.Controls, "test request", "test requests")
	}
	return join(rejected, controls)
}

// InTrouble reports whether a site has a finding, requests that wait for more than their turn, or a
// group that it has banned or whose block is bypassed. So is one that may refuse the gateway's
// handshake, that the proxies refuse, for which a session has moved, or whose Site needs inspection that
// its traffic lacks. A host that a broad crawl has given up is not, because NeverServed covers it.
func InTrouble(row *client.ActivityRow) bool {
	if row.NeverServed {
		return false
	}
	return len(row.Findings)+len(row.Waiting)+len(row.BannedGroups)+len(row.SessionMoves)+len(row.UnappliedSites) > 0 ||
		mayRefuseHandshake(row) || IsRefusedByProxies(row) || BypassesBlocks(row)
}

// InNamespace returns row without the findings and groups of other namespaces. An empty namespace
// selects all.
func InNamespace(row client.ActivityRow, namespace string) client.ActivityRow {
	if namespace == "" {
		return row
	}

	foreign := func(group string) bool { return !strings.HasPrefix(group, namespace+"/") }
	row.Findings = slices.DeleteFunc(slices.Clone(row.Findings), func(f client.SiteFinding) bool {
		return f.Namespace != namespace
	})
	row.Pacing = slices.DeleteFunc(slices.Clone(row.Pacing), func(p client.PacedTarget) bool {
		return p.Namespace != namespace
	})
	row.BlockedGroups = slices.DeleteFunc(slices.Clone(row.BlockedGroups), func(b client.BlockedGroup) bool {
		return b.Namespace != namespace
	})
	if row.LastPages != nil && foreign(row.LastPages.Group) {
		row.LastPages = nil
	}
	row.BannedGroups = slices.DeleteFunc(slices.Clone(row.BannedGroups), foreign)
	row.UnappliedSites = slices.DeleteFunc(slices.Clone(row.UnappliedSites), func(s client.UnappliedSite) bool {
		return s.Namespace != namespace
	})
	return row
}

// describer has one method for each clause, which is empty if it does not apply.
type describer struct {
	row *client.ActivityRow
	// seen is zero if nothing was inspected.
	seen    client.InspectedActivity
	shorten func(string) string
}

func join(clauses ...string) string {
	return strings.Join(slices.DeleteFunc(clauses, func(text string) bool { return text == "" }), "; ")
}
