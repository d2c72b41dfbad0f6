package blocks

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
		usersRule   = site.Sign{Outcome: site.Limited, Name: "slow-down", Temporary: true}
	)
	for name, c := range map[string]struct {
		conclusion gatewayapi.Conclusion
		grounds    grounds
		want       confidence
	}{
		"down with 502":               {gatewayapi.Down, grounds{sign: badGateway}, certain},
		"down with the sign of a ban": {gatewayapi.Down, grounds{sign: unavailable}, unsure},
		"exits get errors":            {gatewayapi.Failing, grounds{sign: badGateway}, certain},
		"exits time out":              {gatewayapi.Failing, grounds{sign: site.Timeout}, unsure},
		"a rejected exit is back":     {gatewayapi.Recovered, grounds{counters: counters{comebacks: 1}}, certain},
		"another exit works":          {gatewayapi.Recovered, grounds{}, unsure},

		"a stated end":            {gatewayapi.Limits, grounds{sign: statedEnd}, certain},
		"a 429 has not ended":     {gatewayapi.Limits, grounds{sign: tooMany}, unsure},
		"a rate helps":            {gatewayapi.Limits, grounds{sign: tooMany, rateHelps: true, counters: counters{limits: 2}}, certain},
		"a rate does not help":    {gatewayapi.Limits, grounds{sign: tooMany, counters: counters{limits: 2}}, unsure},
		"two signs of a limit":    {gatewayapi.Limits, grounds{sign: tooMany, hasOtherLimit: true, rateHelps: true, counters: counters{limits: 2}}, unsure},
		"only a login is hit":     {gatewayapi.Limits, grounds{onLogin: true, counters: counters{controlsPassed: 4, urlsWorked: 3}}, certain},
		"a control is hit too":    {gatewayapi.Limits, grounds{onLogin: true, counters: counters{controlsPassed: 4, urlsWorked: 3, controlsRejected: 1}}, unsure},
		"one control has luck":    {gatewayapi.Limits, grounds{onLogin: true, counters: counters{controlsPassed: 1, urlsWorked: 3}}, unsure},
		"an outage beside chance": {gatewayapi.Recovered, grounds{counters: counters{comebacks: 1, controlsPassed: 3}}, unsure},
		"a ban":                   {gatewayapi.Bans, grounds{sign: refusal, counters: counters{bans: 1}}, certain},
		"a ban beside a limit":    {gatewayapi.Bans, grounds{sign: refusal, meansLimit: true, counters: counters{bans: 1}}, unsure},
		"exits only rest":         {gatewayapi.Bans, grounds{sign: refusal}, unsure},
		"rests beside chance":     {gatewayapi.Bans, grounds{sign: refusal, counters: counters{urlsWorked: 1}}, unsaid},
		"one exit times out":      {gatewayapi.Firewalls, grounds{sign: site.Timeout, counters: counters{soundBans: 1}}, unsure},
		"three exits time out":    {gatewayapi.Firewalls, grounds{sign: site.Timeout, counters: counters{soundBans: 3}}, certain},
		"two exits are refused":   {gatewayapi.Firewalls, grounds{sign: site.NoConnection, counters: counters{soundBans: 2}}, certain},

		"no retry has helped":        {gatewayapi.Forbids, grounds{sign: refusal, counters: counters{gaveUp: 1}}, certain},
		"a retry has helped":         {gatewayapi.Forbids, grounds{sign: refusal, counters: counters{gaveUp: 1, urlsWorked: 1}}, unsure},
		"errors among pages":         {gatewayapi.Errs, grounds{sign: badGateway}, certain},
		"errors of an outage":        {gatewayapi.Errs, grounds{sign: badGateway, hadOutage: true}, unsure},
		"timeouts among pages":       {gatewayapi.Errs, grounds{sign: site.Timeout}, unsure},
		"429 among pages":            {gatewayapi.Errs, grounds{sign: tooMany}, unsure},
		"refusals without a control": {gatewayapi.NoControl, grounds{sign: refusal}, certain},
		"refusals of a login":        {gatewayapi.NoControl, grounds{sign: refusal, onLogin: true}, unsaid},

		"an overloaded site is closed by our own rate": {gatewayapi.Down, grounds{sign: badGateway, meansLimit: true}, unsure},
		"broken URLs have paused the only exit":        {gatewayapi.Recovered, grounds{counters: counters{comebacks: 1, gaveUp: 1}}, unsure},
		"an outage beside a limit with another sign":   {gatewayapi.Recovered, grounds{hasOtherLimit: true, counters: counters{comebacks: 1}}, unsure},

		"a Site's rule calls it a limit":       {gatewayapi.Limits, grounds{sign: usersRule}, certain},
		"a cache puts Retry-After on each 503": {gatewayapi.Limits, grounds{sign: maintenance}, unsure},
		"pages follow a single outage":         {gatewayapi.Limits, grounds{sign: unavailable, rateHelps: true}, unsure},
		"no URL of the login has worked later": {gatewayapi.Limits, grounds{onLogin: true, counters: counters{controlsPassed: 4}}, unsure},
		"some URLs of the login never work":    {gatewayapi.Limits, grounds{onLogin: true, counters: counters{controlsPassed: 4, urlsWorked: 3, gaveUp: 1}}, unsure},
		"the exits have that limit too":        {gatewayapi.Limits, grounds{onLogin: true, meansLimit: true, counters: counters{controlsPassed: 4, urlsWorked: 3}}, unsure},

		"a banned exit's URL works elsewhere":     {gatewayapi.Bans, grounds{sign: refusal, counters: counters{bans: 1, urlsWorked: 1}}, certain},
		"a challenged exit's URL works elsewhere": {gatewayapi.Bans, grounds{sign: challenge, counters: counters{urlsWorked: 1}}, certain},
		"one proxy has broken":                    {gatewayapi.Firewalls, grounds{sign: site.NoConnection, counters: counters{soundBans: 1}}, unsure},
		"a site that flaps refuses connections":   {gatewayapi.Firewalls, grounds{sign: site.NoConnection, hasEnded: true, counters: counters{soundBans: 2}}, unsure},
		"a site that flaps times out":             {gatewayapi.Firewalls, grounds{sign: site.Timeout, hasEnded: true, counters: counters{soundBans: 3}}, unsure},

		"a refused URL still has tries left":    {gatewayapi.Forbids, grounds{sign: refusal}, unsure},
		"a URL is given back beside a limit":    {gatewayapi.Forbids, grounds{sign: refusal, hasEnded: true, counters: counters{gaveUp: 1}}, unsure},
		"some URLs always get 503":              {gatewayapi.Errs, grounds{sign: unavailable, counters: counters{gaveUp: 1}}, certain},
		"other URLs have got past their 503":    {gatewayapi.Errs, grounds{sign: unavailable, counters: counters{gaveUp: 1, urlsWorked: 1}}, unsure},
		"503 has also paused exits for a while": {gatewayapi.Errs, grounds{sign: unavailable, hasEnded: true, counters: counters{gaveUp: 1}}, unsure},
	} {
		if got := confidenceOf(c.conclusion, c.grounds); got != c.want {
			t.Errorf("%s: the confidence is %d, want %d", name, got, c.want)
		}
	}
}
