package findings

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

func TestEachConclusionNeedsItsEvidence(t *testing.T) {
	var (
		refusal     = site.Sign{Outcome: site.Refused, Name: "403"}
		tooMany     = site.Sign{Outcome: site.Limited, Name: "429"}
		statedEnd   = site.Sign{Outcome: site.Limited, Name: "429", HasRetryAfter: true}
		badGateway  = site.Sign{Outcome: site.Failed, Name: "502"}
		unavailable = site.Sign{Outcome: site.Failed, Name: "503"}
		maintenance = site.Sign{Outcome: site.Failed, Name: "503", HasRetryAfter: true}
		challenge   = site.Sign{Outcome: site.Refused, Name: "cf-mitigated", Final: true}
		usersRule   = site.Sign{Outcome: site.Limited, Name: "slow-down", Temporary: true}
	)

	for name, c := range map[string]struct {
		conclusion gatewayapi.Conclusion
		grounds    Grounds
		want       Confidence
	}{
		"down with 502":               {gatewayapi.Down, Grounds{Sign: badGateway}, Certain},
		"down with the sign of a ban": {gatewayapi.Down, Grounds{Sign: unavailable}, Unsure},
		"exits get errors":            {gatewayapi.Failing, Grounds{Sign: badGateway}, Certain},
		"exits time out":              {gatewayapi.Failing, Grounds{Sign: site.Timeout}, Unsure},
		"a rejected exit is back":     {gatewayapi.Recovered, Grounds{Comebacks: 1}, Certain},
		"another exit works":          {gatewayapi.Recovered, Grounds{}, Unsure},

		"a stated end":        {gatewayapi.Limits, Grounds{Sign: statedEnd}, Certain},
		"a 429 has not ended": {gatewayapi.Limits, Grounds{Sign: tooMany}, Unsure},
		"a rate helps": {
			gatewayapi.Limits, Grounds{Sign: tooMany, RateHelps: true, Limits: 2}, Certain,
		},
		"a rate does not help": {gatewayapi.Limits, Grounds{Sign: tooMany, Limits: 2}, Unsure},
		"two signs of a limit": {
			gatewayapi.Limits,
			Grounds{Sign: tooMany, HasOtherLimit: true, RateHelps: true, Limits: 2}, Unsure,
		},
		"only a login is hit": {
			gatewayapi.Limits,
			Grounds{OnLogin: true, ControlsPassed: 4, URLsWorked: 3}, Certain,
		},
		"a control is hit too": {
			gatewayapi.Limits,
			Grounds{OnLogin: true, ControlsPassed: 4, URLsWorked: 3, ControlsRejected: 1},
			Unsure,
		},
		"one control has luck": {
			gatewayapi.Limits, Grounds{OnLogin: true, ControlsPassed: 1, URLsWorked: 3}, Unsure,
		},
		"an outage beside chance": {
			gatewayapi.Recovered, Grounds{Comebacks: 1, ControlsPassed: 3}, Unsure,
		},
		"a ban": {gatewayapi.Bans, Grounds{Sign: refusal, Bans: 1}, Certain},
		"a ban beside a limit": {
			gatewayapi.Bans, Grounds{Sign: refusal, MeansLimit: true, Bans: 1}, Unsure,
		},
		"exits only rest":     {gatewayapi.Bans, Grounds{Sign: refusal}, Unsure},
		"rests beside chance": {gatewayapi.Bans, Grounds{Sign: refusal, URLsWorked: 1}, Unsaid},
		"one exit times out": {
			gatewayapi.Firewalls, Grounds{Sign: site.Timeout, SoundBans: 1}, Unsure,
		},
		"three exits time out": {
			gatewayapi.Firewalls, Grounds{Sign: site.Timeout, SoundBans: 3}, Certain,
		},
		"two exits are refused": {
			gatewayapi.Firewalls, Grounds{Sign: site.NoConnection, SoundBans: 2}, Certain,
		},

		"no retry has helped": {gatewayapi.Forbids, Grounds{Sign: refusal, GaveUp: 1}, Certain},
		"a retry has helped": {
			gatewayapi.Forbids, Grounds{Sign: refusal, GaveUp: 1, URLsWorked: 1}, Unsure,
		},
		"errors among pages":         {gatewayapi.Errs, Grounds{Sign: badGateway}, Certain},
		"errors of an outage":        {gatewayapi.Errs, Grounds{Sign: badGateway, HadOutage: true}, Unsure},
		"timeouts among pages":       {gatewayapi.Errs, Grounds{Sign: site.Timeout}, Unsure},
		"429 among pages":            {gatewayapi.Errs, Grounds{Sign: tooMany}, Unsure},
		"refusals without a control": {gatewayapi.NoControl, Grounds{Sign: refusal}, Certain},
		"refusals of a login":        {gatewayapi.NoControl, Grounds{Sign: refusal, OnLogin: true}, Unsaid},

		"an overloaded site is closed by our own rate": {
			gatewayapi.Down, Grounds{Sign: badGateway, MeansLimit: true}, Unsure,
		},
		"broken URLs have paused the only exit": {
			gatewayapi.Recovered, Grounds{Comebacks: 1, GaveUp: 1}, Unsure,
		},
		"an outage beside a limit with another sign": {
			gatewayapi.Recovered, Grounds{HasOtherLimit: true, Comebacks: 1}, Unsure,
		},

		"a Site's rule calls it a limit":       {gatewayapi.Limits, Grounds{Sign: usersRule}, Certain},
		"a cache puts Retry-After on each 503": {gatewayapi.Limits, Grounds{Sign: maintenance}, Unsure},
		"pages follow a single outage": {
			gatewayapi.Limits, Grounds{Sign: unavailable, RateHelps: true}, Unsure,
		},
		"no URL of the login has worked later": {
			gatewayapi.Limits, Grounds{OnLogin: true, ControlsPassed: 4}, Unsure,
		},
		"some URLs of the login never work": {
			gatewayapi.Limits,
			Grounds{OnLogin: true, ControlsPassed: 4, URLsWorked: 3, GaveUp: 1}, Unsure,
		},
		"the exits have that limit too": {
			gatewayapi.Limits,
			Grounds{OnLogin: true, MeansLimit: true, ControlsPassed: 4, URLsWorked: 3}, Unsure,
		},

		"a banned exit's URL works elsewhere": {
			gatewayapi.Bans, Grounds{Sign: refusal, Bans: 1, URLsWorked: 1}, Certain,
		},
		"a challenged exit's URL works elsewhere": {
			gatewayapi.Bans, Grounds{Sign: challenge, URLsWorked: 1}, Certain,
		},
		"one proxy has broken": {
			gatewayapi.Firewalls, Grounds{Sign: site.NoConnection, SoundBans: 1}, Unsure,
		},
		"a site that flaps refuses connections": {
			gatewayapi.Firewalls,
			Grounds{Sign: site.NoConnection, HasEnded: true, SoundBans: 2}, Unsure,
		},
		"a site that flaps times out": {
			gatewayapi.Firewalls,
			Grounds{Sign: site.Timeout, HasEnded: true, SoundBans: 3}, Unsure,
		},

		"a refused URL still has tries left": {gatewayapi.Forbids, Grounds{Sign: refusal}, Unsure},
		"a URL is given back beside a limit": {
			gatewayapi.Forbids, Grounds{Sign: refusal, HasEnded: true, GaveUp: 1}, Unsure,
		},
		"some URLs always get 503": {
			gatewayapi.Errs, Grounds{Sign: unavailable, GaveUp: 1}, Certain,
		},
		"other URLs have got past their 503": {
			gatewayapi.Errs, Grounds{Sign: unavailable, GaveUp: 1, URLsWorked: 1}, Unsure,
		},
		"503 has also paused exits for a while": {
			gatewayapi.Errs, Grounds{Sign: unavailable, HasEnded: true, GaveUp: 1}, Unsure,
		},
	} {
		if got := ConfidenceOf(c.conclusion, c.grounds); got != c.want {
			t.Errorf("%s: the confidence is %d, want %d", name, got, c.want)
		}
	}
}
