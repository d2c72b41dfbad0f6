package diagnosis

import (
	"slices"
	"strconv"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func limits(d describer, f client.SiteFinding) clause {
	var end string
	if f.EndsInSeconds > 0 {
		end = " and says that the limit ends in " + span(f.EndsInSeconds)
	}
	if isAboutPlatform(f) {
		return clause{claim: limitWords.say(confidenceOf(f), "{sign}", note(f.Sign)+" for all of them together", "{end}", end)}
	}

	values := []string{"{sign}", signOf(f), "{end}", end}
	if f.Login {
		return clause{claim: loginLimitWords.say(confidenceOf(f), values...)}
	}

	text := limitWords.say(confidenceOf(f), values...)
	if rule := d.bannedRule(f); end != "" && rule != "" && !d.lacksPool() {
		// The gateway buys no address to multiply a stated quota, because that is the owner's decision.
		text += " (to have a pool replace limited exits instead, " + rule + ")"
	}
	return clause{claim: text}
}

// lacksPool reports whether only lists and vendors carry the site's requests, so that no ban could
// bring a new exit.
func (d describer) lacksPool() bool {
	return len(d.row.Groups) > 0 && !slices.ContainsFunc(d.row.Groups, func(g client.GroupActivity) bool {
		kind, _ := GroupName(g.Group, d.shorten)
		return kind == "pool"
	})
}

// bannedRule says how to make the sign of f a ban. It is empty if the sign is neither a status nor
// a Site's rule.
func (d describer) bannedRule(f client.SiteFinding) string {
	var namespace string
	// The console shortens every namespace, so shorten alone does not show which one a command
	// would use.
	if key := f.Namespace + "/" + f.Target; f.Namespace != "default" || d.shorten(key) == key {
		namespace = " --namespace " + f.Namespace
	}

	edit := "epx edit site " + f.Site + namespace
	_, err := strconv.ParseUint(f.Sign, 10, 16)
	switch isStatus := err == nil; {
	case f.Site != "" && strings.HasPrefix(f.Sign, "rules["):
		return "give that rule the result banned with " + edit
	case !isStatus:
		return ""
	case f.Site != "":
		return "add the rule {match: {status: [" + f.Sign + "]}, result: banned} with " + edit
	}
	return "run " + BanStatusCommand(f.Target, f.Sign) + namespace
}

// BanStatusCommand returns the command that creates a Site for host in which that status is a ban.
func BanStatusCommand(host, status string) string {
	name := host
	if !strings.Contains(name, ".") || strings.ContainsAny(name, ":_") { // the host is no valid name for a Site
		name = "NAME --host " + name
	}
	return "epx create site " + name + " --banned-status " + status
}

func (d describer) limitsLogin() bool {
	return slices.ContainsFunc(d.row.Findings, func(f client.SiteFinding) bool { return f.Login })
}
