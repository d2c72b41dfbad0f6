package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks/internal/model"
)

// confidence is how a finding is reported. It changes no decision.
type confidence uint8

const (
	unsaid confidence = iota
	unsure
	certain
)

const (
	// controlsForLogin is how many controls without the login must pass. Under a limit on all requests, some pass by luck.
	controlsForLogin = 4
	// A firewall is certain after so many bans. One proxy can break, and slow pages or slow proxies also cause timeouts.
	bansForFirewall, bansForSilentFirewall = 2, 3
)

// grounds is what is known about the sign of a finding.
type grounds struct {
	counters
	sign site.Sign
	// hasEnded says that an exit which was rejected with the sign has worked again by itself.
	hasEnded bool
	// meansLimit says that a limit with the sign, or with a similar one, is known.
	meansLimit bool
	// hasOtherLimit says that a limit with another sign is known. Few sites have two, so this sign probably has another cause.
	hasOtherLimit bool
	// onLogin says that the limit seems to be on credentials.
	onLogin bool
	// hadOutage says that the site has had an outage, or that exits were paused since its last page.
	hadOutage bool
	// rateHelps says that the limit has been met again after a lower rate had worked.
	rateHelps bool
}

// needs has the evidence that each conclusion needs. One that is missing only repeats what the site has said, and is certain.
var needs = map[gatewayapi.Conclusion]func(g grounds) confidence{
	// A limit or a ban on every exit looks like an outage, unless no site uses the sign for those.
	gatewayapi.Down: func(g grounds) confidence { return certainIf(!MayBeBan(g.sign) && !g.meansLimit) },
	// Without a response, the proxies can be the cause.
	gatewayapi.Failing: func(g grounds) confidence { return certainIf(g.sign.Outcome != site.Unreachable) },
	// The sign may be that of exits which never work, or of forbidden URLs. Chance alone can pause one or two exits for seconds.
	gatewayapi.Recovered: func(g grounds) confidence {
		return certainIf(g.comebacks > 0 && g.gaveUp == 0 && g.controlsPassed < model.Several && !g.hasOtherLimit)
	},
	gatewayapi.Limits: limitConfidence,
	gatewayapi.Bans:   banConfidence,
	gatewayapi.Firewalls: func(g grounds) confidence {
		if g.sign == site.Timeout {
			return certainIf(g.soundBans >= bansForSilentFirewall && !g.hasEnded)
		}
		return certainIf(g.soundBans >= bansForFirewall && !g.hasEnded)
	},
	// A control can get past a limit that the request has met.
	gatewayapi.Forbids: func(g grounds) confidence { return certainIf(g.gaveUp > 0 && !g.hasEnded && g.urlsWorked == 0) },
	gatewayapi.Errs:    errorConfidence,
	// A control has no credentials, so a controlPath explains nothing about a login that is known to be limited.
	gatewayapi.NoControl: func(g grounds) confidence {
		if g.onLogin {
			return unsaid
		}
		return certain
	},
}

func certainIf(isProven bool) confidence {
	if isProven {
		return certain
	}
	return unsure
}

// banConfidence allows for a limit with a long penalty. An exit that only rests has not been tested, and may have been unlucky.
func banConfidence(g grounds) confidence {
	if g.bans == 0 && g.urlsWorked > 0 && !g.sign.Final {
		return unsaid
	}
	return certainIf(g.sign.Final || g.bans > 0 && !g.meansLimit)
}

func limitConfidence(g grounds) confidence {
	if g.onLogin {
		controlsPass := g.controlsPassed >= controlsForLogin && g.controlsRejected == 0
		return certainIf(controlsPass && g.urlsWorked >= model.Several && g.gaveUp == 0 && !g.meansLimit)
	}
	if g.sign.Temporary || model.AnnouncesLimit(g.sign) { // the user or the site has said so
		return certain
	}
	// Bans, outages and chance have the same signs. Only a limit ends by itself again and again, and is avoided by a lower rate.
	return certainIf(g.limits > 0 && g.rateHelps && !g.hasOtherLimit)
}

// errorConfidence allows for the first signs of a limit, a ban or an outage, which look like chance, and for faults of the proxies.
func errorConfidence(g grounds) confidence {
	switch {
	case g.hadOutage, g.sign.Outcome == site.Unreachable:
		return unsure
	case !MayBeBan(g.sign):
		return certain
	}
	return certainIf(g.gaveUp > 0 && g.urlsWorked == 0 && !g.hasEnded)
}

func confidenceOf(c gatewayapi.Conclusion, g grounds) confidence {
	if need := needs[c]; need != nil {
		return need(g)
	}
	return certain
}

// groundsOf collects what s knows about sign.
func groundsOf(s *Site, sign site.Sign, now time.Time) grounds {
	onLogin := s.Logins.areLimitedWith(sign)
	g := grounds{
		counters: s.countersBySign.get(sign, now), sign: sign, hasEnded: s.facts.haveEnded(sign, now), onLogin: onLogin || s.Scope.IsCredentials,
		hadOutage: s.history.outages > 0 || s.history.suspectedOutage.paused != site.Sign{},
	}
	g.rateHelps = g.comparison.Confirms()
	for key, until := range s.facts {
		switch {
		case key.fact != meansLimit, !until.After(now):
		case model.LooksAlike(key.sign, sign):
			g.meansLimit = true
		default:
			g.hasOtherLimit = true
		}
	}
	return g
}
