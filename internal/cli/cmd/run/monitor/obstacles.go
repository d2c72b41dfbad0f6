package monitor

import (
	"context"
	"math"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/clientevent"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// banNotice is how long a site must have refused every request before its refusals are called a
// probable ban. Most limits are shorter.
const banNotice = time.Minute

// outageNotice is how long a crawl must have got no page before the user is told how long an outage
// can hold it. Most restarts of a site are shorter.
const outageNotice = time.Minute

// Obstacles are the gateway's reasons for a crawl without pages.
type Obstacles struct {
	// HoldsBack says that requests wait for a pause, an exit or a Budget, and not only for their
	// turn or for the site.
	HoldsBack bool
	// StatedPause is how long it is until the last end that a site has stated for its limit. It is
	// 0 if no site has stated one.
	StatedPause time.Duration
	// BanningHost is a host that seems to have banned the addresses, or "".
	BanningHost string
	// DownHost is a host that seems to be down while requests wait for it, or "".
	DownHost string
}

// ObstaclesOf takes the recent activity by site.
func ObstaclesOf(sites []client.ActivityRow) (o Obstacles) {
	for i := range sites {
		row := &sites[i]
		o.HoldsBack = o.HoldsBack || len(row.Waiting) > 0
		for _, f := range row.Findings {
			o.StatedPause = max(o.StatedPause, time.Duration(math.Ceil(f.EndsInSeconds))*time.Second)
		}
		if o.DownHost == "" && diagnosis.WaitsForOutage(row) {
			o.DownHost = row.Key
		}
		if o.BanningHost == "" && diagnosis.SeemsToBan(row) {
			o.BanningHost = row.Key
		}
	}
	return o
}

// banAdvice says once in a run that the addresses are probably banned.
type banAdvice struct{ given bool }

// poll takes for how long requests have been pending since the last page.
func (b *banAdvice) poll(ctx context.Context, waited time.Duration, o *Options) {
	if b.given || waited < banNotice {
		return
	}

	host := o.Obstacles(ctx).BanningHost
	if host == "" {
		return
	}

	b.given = true
	line := host + " still blocks requests after a minute without a page, so it has probably banned these addresses, unless its limit lasts that long. " +
		"Other addresses would help, and a lower rate (epx create site --rate-per-exit) may keep them from being banned. " +
		"If it blocks new addresses too, it rejects the client, and --mirror or a browser may help"
	if o.GiveUp.After == 0 {
		line += ". --give-up-after ends such a run"
	}
	o.Say(line)
}

// outageAdvice says once in a run how long an outage of the site can hold the crawl.
type outageAdvice struct{ given bool }

// poll takes for how long requests have been pending since the last page. The gateway holds no crawl
// that has had no page, and --give-up-after sets a limit of its own.
func (a *outageAdvice) poll(ctx context.Context, c *counts, waited time.Duration, o *Options) {
	if a.given || waited < outageNotice || c[clientevent.GotPage] == 0 || o.GiveUp.After > 0 {
		return
	}

	host := o.Obstacles(ctx).DownHost
	if host == "" {
		return
	}

	a.given = true
	o.Say(host + " seems to be down, so each request uses up its --wait instead of failing at once. " +
		"If the site does not come back, that can hold the crawl for up to an hour. " +
		"A shorter --wait gets past the site's URLs sooner, and --give-up-after ends such a run")
}
