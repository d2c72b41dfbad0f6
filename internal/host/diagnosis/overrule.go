package diagnosis

import (
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// OverruleInBrief says how to overrule a Slowdown where there is no room for a command.
const OverruleInBrief = "If the gateway slows a site by mistake, set learning: Disabled in its Site, as epx status shows."

// Slowdown is a finding for which the gateway holds requests back by its own judgement.
type Slowdown client.SiteFinding

// slowdown returns nil if only what the user or the site has stated holds requests back.
func (d describer) slowdown() *Slowdown {
	if i := slices.IndexFunc(d.row.Findings, func(f client.SiteFinding) bool { return f.ForbiddenPath != "" }); i >= 0 {
		return new(Slowdown(d.row.Findings[i]))
	}

	hasLearned := slices.ContainsFunc(d.row.Pacing, func(p client.PacedTarget) bool { return LearnedRate(p) != "" })
	for _, f := range d.row.Findings {
		pausesOnSuspicion := f.PausedExits > 0 && f.EndsInSeconds == 0
		holdsBack := hasLearned || f.Login || pausesOnSuspicion

		// Without its pauses, a site that has refused the exits for so long would only get more
		// requests.
		isProbableBan := IsUndecided(f) && f.Seconds >= probableBanAfter.Seconds()
		if holdsBack && !isProbableBan && meaningOf(f).signs&slowsCrawl != 0 {
			return new(Slowdown(f))
		}
	}
	return nil
}

// Remedy declares the refused URLs as forbidden, or else turns learning off for the host.
func (s Slowdown) Remedy(in Installation) Remedy {
	if s.ForbiddenPath != "" {
		rule := "add the rule {match: {status: [403], pathPrefix: " + s.ForbiddenPath + "}, result: ok}"
		condition := "If those URLs of " + s.Target + " are forbidden and you want their 403 at once, "
		return changeSite(client.SiteFinding(s), in, condition, rule, "--forbidden-path "+s.ForbiddenPath)
	}
	condition := "If the gateway slows " + s.Target + " by mistake, "
	return changeSite(client.SiteFinding(s), in, condition, "set spec.learning to Disabled", "--no-learning")
}
