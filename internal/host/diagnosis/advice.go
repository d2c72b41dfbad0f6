package diagnosis

import (
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// wording has a clause in the words for strong evidence, and in those for weak evidence. Neither may
// contain a semicolon, because semicolons separate clauses.
type wording struct{ certain, hedged string }

// say replaces each {name} by the value that follows that name in values.
func (w wording) say(c confidence, values ...string) string {
	text := [...]string{unsaid: "", hedged: w.hedged, certain: w.certain}[c]
	return strings.NewReplacer(values...).Replace(text)
}

// always is the wording of a clause that needs no weaker words.
func always(text string) wording { return wording{text, text} }

type confidence uint8

const (
	unsaid confidence = iota
	hedged
	certain
)

func confidenceOf(f client.SiteFinding) confidence {
	if f.Unsure {
		return hedged
	}
	return certain
}

var (
	limitWords      = wording{"limits the rate{sign}{end}", "probably limits the rate{sign}{end}"}
	loginLimitWords = wording{
		"limits the rate of a login{sign}{end}, so more exits do not help",
		"probably limits the rate of a login{sign}{end}, in which case more exits do not help",
	}
)

// inference is a clause that is drawn from the traffic of a site, with the evidence that it needs.
type inference struct {
	wording
	evidence func(d describer) confidence
}

func (i inference) about(d describer, values ...string) string {
	return i.say(i.evidence(d), values...)
}

// triesOfRequest is how often a gateway tries a request by default.
const triesOfRequest = 4

// The inferences.
var (
	failsEveryRequest = inference{
		wording{"fails every request{sign}", "seems to fail every request{sign}"},
		func(d describer) confidence {
			row := d.row
			switch {
			case len(row.Findings) > 0, row.Failures == 0, row.Failures < row.Requests:
				return unsaid
			case incomplete(row) > 0: // The site responds, so its rejections do not explain the failures.
				return unsaid
			case row.Rejections[0].Tries < triesOfRequest, !row.LastPageAt.IsZero():
				return hedged
			}
			return certain
		},
	}
	// A gateway blocks a group after a few refusals in a row. A site that has served the group may
	// refuse only some of its addresses.
	blocksGroups = inference{
		wording{"blocks {groups}", "probably blocks {groups}"},
		func(d describer) confidence {
			mayHaveServed := !d.row.LastPageAt.IsZero() && d.hasNoOpenGroup()
			if mayHaveServed && !slices.ContainsFunc(d.row.BannedGroups, d.blocks) {
				return hedged
			}
			return certain
		},
	}
	// Addresses that an earlier crawl has used up look the same, so this is never certain.
	refusesHandshake = inference{
		wording{hedged: "it may have banned these addresses or block the gateway's handshake, so try new addresses, or " + mirror},
		func(d describer) confidence {
			if mayRefuseHandshake(d.row) {
				return hedged
			}
			return unsaid
		},
	}
	// A learned rate per exit can be the share of a limit on all exits together.
	needsMoreExits = inference{
		wording{
			"all requests use the proxy {proxy}, so run several sessions if they share one, or else add exits",
			"all requests use the proxy {proxy}, so it may help to run several sessions if they share one, or else to add exits",
		},
		func(d describer) confidence {
			queuedBy := func(rate func(client.PacedTarget) string) bool {
				return slices.ContainsFunc(d.row.Pacing, func(p client.PacedTarget) bool {
					return p.Waiting > 0 && rate(p) != ""
				})
			}
			switch {
			case d.row.OnlyProxy == "", d.limitsLogin(),
				slices.ContainsFunc(d.row.Groups, func(g client.GroupActivity) bool { return g.Rotating }):
				return unsaid
			case queuedBy(LearnedRate):
				return hedged
			case queuedBy(func(p client.PacedTarget) string { return p.PerExit }):
				return certain
			}
			return unsaid
		},
	}
	// The tier of a group that carries no request is unknown, so the weaker words claim no move.
	movedUp = inference{
		wording{
			"{share} of the requests have moved up to tier {tier}, {group}",
			"{share} of the requests use tier {tier}, {group}",
		},
		func(d describer) confidence {
			top := d.topGroup()
			isOther := func(group string) bool { return group != top.Group }
			otherIsOut := len(d.row.BlockedGroups) > 0 || slices.ContainsFunc(d.row.BannedGroups, isOther)
			switch {
			case slices.ContainsFunc(d.row.Groups, func(g client.GroupActivity) bool { return g.Tier < top.Tier }):
				return certain
			case top.Tier > 0 && otherIsOut:
				return hedged
			}
			return unsaid
		},
	}
	// A gateway also counts a refusal as forbidden if its control has just got past a limit.
	forbiddenShare = inference{
		wording{"are for forbidden URLs", "end blocked, probably for their URLs"},
		func(d describer) (best confidence) {
			for _, f := range d.row.Findings {
				if meaningOf(f).blocks == forbiddenURLs {
					best = max(best, confidenceOf(f))
				}
			}
			return best
		},
	}
)
