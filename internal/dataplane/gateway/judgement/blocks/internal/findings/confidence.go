package findings

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
)

// Confidence says whether a claim about a site is reported to the operator as certain, as probable,
// or not at all.
type Confidence uint8

// The degrees of confidence with which a claim about a site is reported.
const (
	// Unsaid means that the claim is not reported to the operator.
	Unsaid Confidence = iota
	// Unsure has the claim worded with "probably", "seems" or "may".
	Unsure
	// Certain means that the other causes of the rejections are ruled out.
	Certain
)

const (
	// controlsForLogin is how many control requests, which carry no login, must succeed to show
	// that a limit is on a login. Under a limit on all requests, some succeed by luck.
	controlsForLogin = 4
	// bansForFirewall is after how many bans a firewall is certain. One proxy can break.
	bansForFirewall = 2
	// bansForSilentFirewall is after how many bans for timeouts a firewall is certain. Slow pages
	// and slow proxies also cause timeouts.
	bansForSilentFirewall = 3
)

// Counts has what has followed the rejections of one kind.
type Counts struct {
	// Rejections counts the rejections of exits that had worked, and of a vendor's IDs.
	Rejections int
	// URLsWorked counts the rejected requests that have succeeded later.
	URLsWorked int
	// GaveUp counts the requests whose URL was blamed for good after a control request.
	GaveUp int
	// ControlsPassed counts the times that the first control request after a rejection has shown
	// the exit to work.
	ControlsPassed int
	// ControlsRejected counts the rejected control requests through exits that had worked.
	ControlsRejected int
	// Limits counts the limits that neither chance, a single outage nor a new address explains.
	Limits int
	// Bans counts all bans except those that only test whether a new address helps.
	Bans int
	// SoundBans counts the bans of exits that had worked, in groups whose connections are reliable.
	SoundBans int
	// Comebacks counts the outages that were ended by an exit which had worked and then got this
	// kind of rejection.
	Comebacks int
}

// Grounds is the evidence about one kind of rejection, from which ConfidenceOf decides how certain
// a claim about the site is.
type Grounds struct {
	Counts
	Sign site.Sign
	// HasEnded says that an exit which got this kind of rejection has worked again by itself.
	HasEnded bool
	// MeansLimit says that a limit with this kind of rejection, or with a similar kind, is known.
	MeansLimit bool
	// HasOtherLimit says that a limit with another kind of rejection is known. Few sites have two
	// limits, so this kind probably has another cause.
	HasOtherLimit bool
	// OnLogin says that the limit seems to be on credentials.
	OnLogin bool
	// HadOutage says that the site has had an outage, or that exits were paused since its last page.
	HadOutage bool
	// RateHelps says that the limit has been met again after a lower rate had worked.
	RateHelps bool
}

// ConfidenceOf says how well the grounds support the conclusion c.
func ConfidenceOf(c gatewayapi.Conclusion, g Grounds) Confidence {
	if need := needs[c]; need != nil {
		return need(g)
	}
	return Certain
}

// needs has the evidence that each conclusion needs. A conclusion without an entry only repeats what
// the site has said, and is certain.
var needs = map[gatewayapi.Conclusion]func(g Grounds) Confidence{
	// A limit or a ban on every exit looks like an outage, unless no site uses this kind of
	// rejection for those.
	gatewayapi.Down: func(g Grounds) Confidence { return certainIf(!model.MayBeBan(g.Sign) && !g.MeansLimit) },

	// If there is no response, the proxies can have caused the failures.
	gatewayapi.Failing: func(g Grounds) Confidence { return certainIf(g.Sign.Outcome != site.Unreachable) },

	// The rejections may come from exits which never work, or from forbidden URLs. Chance alone can
	// pause one or two exits for seconds.
	gatewayapi.Recovered: func(g Grounds) Confidence {
		return certainIf(g.Comebacks > 0 && g.GaveUp == 0 && g.ControlsPassed < model.Several && !g.HasOtherLimit)
	},

	gatewayapi.Limits: limitConfidence,
	gatewayapi.Bans:   banConfidence,
	gatewayapi.Errs:   errorConfidence,

	gatewayapi.Firewalls: func(g Grounds) Confidence {
		if g.Sign == site.Timeout {
			return certainIf(g.SoundBans >= bansForSilentFirewall && !g.HasEnded)
		}
		return certainIf(g.SoundBans >= bansForFirewall && !g.HasEnded)
	},

	// A control request can get past a limit that the request has met.
	gatewayapi.Forbids: func(g Grounds) Confidence {
		return certainIf(g.GaveUp > 0 && !g.HasEnded && g.URLsWorked == 0)
	},

	// A control request has no credentials, so a controlPath would explain nothing about a login
	// that is known to be limited.
	gatewayapi.NoControl: func(g Grounds) Confidence {
		if g.OnLogin {
			return Unsaid
		}
		return Certain
	},
}

func certainIf(isProven bool) Confidence {
	if isProven {
		return Certain
	}
	return Unsure
}

// banConfidence says how certain it is that the site bans. It allows for a rate limit with a long
// penalty. An exit that has only been set aside has not been tested, and may have been unlucky.
func banConfidence(g Grounds) Confidence {
	if g.Bans == 0 && g.URLsWorked > 0 && !g.Sign.Final {
		return Unsaid
	}
	return certainIf(g.Sign.Final || g.Bans > 0 && !g.MeansLimit)
}

func limitConfidence(g Grounds) Confidence {
	if g.OnLogin {
		controlsPass := g.ControlsPassed >= controlsForLogin && g.ControlsRejected == 0
		return certainIf(controlsPass && g.URLsWorked >= model.Several && g.GaveUp == 0 && !g.MeansLimit)
	}
	if g.Sign.Temporary || model.AnnouncesLimit(g.Sign) { // The user or the site calls it a limit.
		return Certain
	}

	// Bans, outages and chance show the same kinds of rejection. Only a limit ends by itself again
	// and again, and is avoided by a lower rate.
	return certainIf(g.Limits > 0 && g.RateHelps && !g.HasOtherLimit)
}

// errorConfidence allows for faults of the proxies, and for the first rejections of a limit, a ban
// or an outage, which look like chance.
func errorConfidence(g Grounds) Confidence {
	switch {
	case g.HadOutage, g.Sign.Outcome == site.Unreachable:
		return Unsure
	case !model.MayBeBan(g.Sign):
		return Certain
	}
	return certainIf(g.GaveUp > 0 && g.URLsWorked == 0 && !g.HasEnded)
}
