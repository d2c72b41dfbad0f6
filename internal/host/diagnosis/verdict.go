package diagnosis

import (
	"cmp"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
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
}

// causes orders the conclusions by how much of a crawl's trouble they explain. A limit comes before
// bans, because the summary lists the refused addresses anyway.
var causes = []gatewayapi.Conclusion{
	gatewayapi.RejectsCA, gatewayapi.RejectsClient, gatewayapi.Down, gatewayapi.ClientsLeave, gatewayapi.Limits,
	gatewayapi.Firewalls, gatewayapi.Bans, gatewayapi.DeadLinks, gatewayapi.NoControl, gatewayapi.Testing,
	gatewayapi.Failing, gatewayapi.Forbids, gatewayapi.Recovered, gatewayapi.Errs,
}

const (
	useOtherAddresses = "add other addresses"
	replaceAddresses  = "replace the refused addresses"
	fetchAgain        = "fetch the lost URLs again"
	leaveOut          = "leave those URLs out of the crawl"
	renewLinks        = "get new links for the lost URLs"
	runAgain          = "run the crawl again once it is back"
)

var actions = map[gatewayapi.Conclusion]string{
	gatewayapi.Down:      runAgain,
	gatewayapi.Firewalls: replaceAddresses,
	gatewayapi.Bans:      replaceAddresses,
	gatewayapi.Testing:   useOtherAddresses,
	gatewayapi.Failing:   "test the proxies against it with epx check",
	gatewayapi.Forbids:   leaveOut,
	gatewayapi.DeadLinks: renewLinks,
	gatewayapi.Recovered: fetchAgain,
	gatewayapi.Errs:      fetchAgain,
}

// verdict takes the clauses of the row's Site.
func (d describer) verdict(ofPlatform, behaviour, effects []clause) Verdict {
	host := d.row.Key
	f, hasFinding := d.leadingFinding()
	v := Verdict{Finding: f, LearnedRate: d.learnedRate()}
	refusedGroups := cmp.Or(d.bannedGroups(), d.blockedGroups())
	// A client that is rejected, or a site that is down, explains the refusal of every exit.
	explainsGroups := hasFinding && rankOfCause(f) <= slices.Index(causes, gatewayapi.Down)

	switch {
	case d.concluded(gatewayapi.RuleMatchesAll): // The warning has the cause and the remedy.
		return Verdict{}
	case len(ofPlatform) > 0:
		return Verdict{Cause: firstClaim(ofPlatform)}
	case refusedGroups != "" && !explainsGroups:
		v = Verdict{Cause: host + " " + refusedGroups, Action: useOtherAddresses}
	case f.Conclusion == string(gatewayapi.Errs) && v.LearnedRate != "":
		// A crawl that starts from a remembered rate has too few rejections to show the limit again.
		v.Finding.Conclusion = string(gatewayapi.Limits)
		v.Cause = host + " was paced at a learned rate" + note(f.Sign)
	case hasFinding:
		v.Cause = host + " " + d.conclusion(f).claim
		v.Action = actions[gatewayapi.Conclusion(f.Conclusion)]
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

func rankOfCause(f client.SiteFinding) int {
	return slices.Index(causes, gatewayapi.Conclusion(f.Conclusion))
}

func (d describer) leadingFinding() (_ client.SiteFinding, found bool) {
	findings := slices.DeleteFunc(slices.Clone(d.row.Findings), func(f client.SiteFinding) bool {
		return rankOfCause(f) < 0 || d.outdated(f) || isAboutPlatform(f)
	})
	if len(findings) == 0 {
		return client.SiteFinding{}, false
	}
	return slices.MinFunc(findings, func(a, b client.SiteFinding) int { return cmp.Compare(rankOfCause(a), rankOfCause(b)) }), true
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
	limitsExits := f.Conclusion == string(gatewayapi.Limits) && !f.Login && f.Section == ""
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
