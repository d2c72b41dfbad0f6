package diagnosis

import (
	"cmp"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// Verdict is what the summary of a finished crawl says about a site: one cause, and one action.
type Verdict struct {
	// Cause is a clause about the site. It is empty if other lines of the summary say everything.
	Cause string
	// Action is empty if Cause includes it, or if the crawl needs no change.
	Action string
	// Finding is the one that Cause describes, or zero.
	Finding client.SiteFinding
	// LearnedRate is the rate for each exit at the end of the crawl, or "".
	LearnedRate string

	// isLimit says that the cause is a rate limit.
	isLimit bool
}

// verdict takes the clauses of the row's Site.
func (d describer) verdict(ofPlatform, behaviour, effects []clause) Verdict {
	host := d.row.Key
	f, hasFinding := d.leadingFinding()
	m := meaningOf(f)
	v := Verdict{Finding: f, LearnedRate: d.learnedRate(), isLimit: m.blocks == rateLimit}
	refusedGroups := cmp.Or(d.bannedGroups(), d.blockedGroups())

	switch {
	case d.isHidden(allBlocks): // The warning has the cause and the remedy.
		return Verdict{}
	case len(ofPlatform) > 0:
		return Verdict{Cause: firstClaim(ofPlatform)}
	case refusedGroups != "" && m.hides&groupsAsCause == 0:
		v = Verdict{Cause: host + " " + refusedGroups, Action: useOtherAddresses}
		if bypass := d.bypass(); bypass != "" {
			return Verdict{Cause: v.Cause + ", so " + bypass}
		}
	case m.signs&mayBeLimit != 0 && v.LearnedRate != "":
		v.isLimit = true
		v.Cause = host + " was paced at a learned rate" + note(f.Sign)
	case hasFinding:
		v.Cause = host + " " + d.conclusion(f).claim
		v.Action = m.action
	case firstClaim(behaviour) != "":
		v.Cause = host + " " + firstClaim(behaviour)
	default:
		if effect := cmp.Or(d.uninspected(), firstClaim(effects), refusesHandshake.about(d)); effect != "" {
			v.Cause = host + ": " + effect
		}
		return v
	}

	if mayRefuseHandshake(d.row) {
		v.Action = "try new addresses, or " + mirror
	}
	return v
}

func (d describer) leadingFinding() (_ client.SiteFinding, found bool) {
	findings := slices.DeleteFunc(slices.Clone(d.row.Findings), func(f client.SiteFinding) bool {
		return meaningOf(f).cause == 0 || d.outdated(f) || isAboutPlatform(f)
	})
	if len(findings) == 0 {
		return client.SiteFinding{}, false
	}
	return slices.MinFunc(findings, func(a, b client.SiteFinding) int {
		return cmp.Compare(meaningOf(a).cause, meaningOf(b).cause)
	}), true
}

// learnedRate leaves out that of a section or a platform, which no flag could state.
func (d describer) learnedRate() string {
	for _, p := range d.row.Pacing {
		if LearnedRate(p) != "" && p.Section+p.Platform+ownQueue(p) == "" {
			return p.LearnedPerExit
		}
	}
	return ""
}

// Ending is what only the end of a crawl shows about a site.
type Ending struct {
	// ConfirmedRate is a client.RememberedSite.RatePerExit, or "".
	ConfirmedRate string
	// LostNothing says that the crawl is known to have got every URL of the site in the end.
	LostNothing bool
}

// actionsForLosses do nothing for a crawl that has got all of its URLs.
var actionsForLosses = []string{fetchAgain, leaveOut, renewLinks, runAgain}

// Remedy returns the whole sentence, and the command for its action if there is one.
func (v Verdict) Remedy(in Installation, end Ending) Remedy {
	if end.LostNothing && slices.Contains(actionsForLosses, v.Action) {
		v.Action = "none of its URLs was lost"
	}

	f, rate := v.Finding, cmp.Or(end.ConfirmedRate, v.LearnedRate)
	limitsExits := v.isLimit && !f.Login && f.Section == ""
	switch {
	case f.ForbiddenPath != "":
		remedy := Slowdown(f).Remedy(in)
		remedy.Text = v.Cause + ". " + remedy.Text
		return remedy
	case !limitsExits || rate == "":
		return Remedy{Text: join(v.Cause, v.Action)}
	}

	flag := "--rate-per-exit " + rate
	// Even a confirmed rate is an estimate, which can lie a little above a limit with a small burst.
	advice, purpose := "try "+flag+" or less", "To try the confirmed rate, "
	if end.ConfirmedRate == "" { // In a short crawl, a burst lifts the learned rate above the limit.
		advice, purpose = "no rate is confirmed yet, so "+advice, "No rate is confirmed yet. To try the learned one, "
	}
	if in.Kind == Run {
		return Remedy{Text: join(v.Cause, advice)}
	}
	return changeSite(f, in, v.Cause+". "+purpose, "set spec.rateLimit.perExit to "+rate, flag)
}
