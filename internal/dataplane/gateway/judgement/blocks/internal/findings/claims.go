package findings

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
)

// ShownAfter keeps rejections that pass within a moment out of the findings.
const ShownAfter = time.Second

// Present is what a site does now.
type Present struct {
	Paused PausedExits
	// DownSince is since when every try has failed, or zero.
	DownSince time.Time
	// OutageSign is the kind of rejection of the last exit that was paused since the site's last
	// page, or zero.
	OutageSign site.Sign
	// LastRequest is when the site last had a request.
	LastRequest time.Time
	// HasOnlyUnfitPages says that the site serves pages, of which none can be fetched again to test
	// an exit.
	HasOnlyUnfitPages bool
}

// PausedExits sums up the exits that have been paused for more than a moment.
type PausedExits struct {
	Count int

	// The remaining fields describe the exit that has been rejected for the longest time.

	Sign  site.Sign
	Since time.Time
	// StatesEnd says that the site has stated an end that is still believed.
	StatesEnd bool
	// HitsOnlyUnusedExits says that this kind of rejection has hit only exits that have had no
	// page, and that can therefore have exceeded no rate.
	HitsOnlyUnusedExits bool
}

// Claim is a finding whose evidence ConfidenceOf has not weighed yet.
type Claim struct {
	Conclusion gatewayapi.Conclusion
	Sign       site.Sign
	Since      time.Time
	// Exits counts the paused exits if the claim is about the present.
	Exits int
}

// Claims returns what the site does now, and what it has done recently.
func (l *Log) Claims(p Present, now time.Time) (all []Claim) {
	present, isTroubled := l.presentClaim(p, now)
	if isTroubled {
		all = append(all, present)
	}

	for c, n := range l.notes {
		isMinor := c == gatewayapi.Errs || c == gatewayapi.Recovered
		switch {
		case l.isOutweighed(c):
		case c == gatewayapi.NoControl && !p.HasOnlyUnfitPages: // A URL for control requests has turned up since.
		case isTroubled && (isMinor || present.Conclusion == c): // What the site does now says more.
		default:
			all = append(all, Claim{Conclusion: c, Sign: n.Sign, Since: n.First})
		}
	}
	return all
}

// presentClaim returns why exits are paused now, unless the note of a limit says so already.
func (l *Log) presentClaim(p Present, now time.Time) (_ Claim, found bool) {
	limit, paused, downFor := l.notes[gatewayapi.Limits], p.Paused, now.Sub(p.DownSince)
	// A limit can close the site to every exit for a while.
	mayBeLimit := model.LooksAlike(limit.Sign, p.OutageSign) && downFor < model.SlowBanAfter
	isStillDown := !p.DownSince.IsZero() && downFor >= ShownAfter && now.Sub(p.LastRequest) < noteMemory

	switch {
	case paused.Count > 0 && limit.Sign == paused.Sign, mayBeLimit:
		return Claim{}, false
	case isStillDown:
		return Claim{Conclusion: gatewayapi.Down, Sign: p.OutageSign, Since: p.DownSince, Exits: paused.Count}, true
	case paused.Count == 0:
		return Claim{}, false
	}
	return Claim{Conclusion: paused.conclusion(), Sign: paused.Sign, Since: paused.Since, Exits: paused.Count}, true
}

func (p PausedExits) conclusion() gatewayapi.Conclusion {
	switch outcome := p.Sign.Outcome; {
	case outcome == site.Limited && p.HitsOnlyUnusedExits:
		return gatewayapi.Failing
	case outcome == site.Limited, outcome == site.Refused && p.StatesEnd:
		return gatewayapi.Limits
	case outcome == site.Refused:
		return gatewayapi.Testing
	}
	return gatewayapi.Failing
}
