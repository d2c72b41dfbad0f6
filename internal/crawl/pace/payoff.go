package pace

import "time"

const (
	// An incident undercuts the last one if it comes at less than this part of its rate. A limit does that only a few times in a row, until
	// the rate is below it. Chance does it at every second incident or more, however low the rate is.
	undercut = 0.95
	// Each incident that undercuts adds 1 to a score, and any other takes off half as much. At chanceScore, the rejections are chance,
	// unless they are more than mostChance of all requests.
	chanceScore, mostChance = 5.0, 0.35
	// The accepted rate must also still be falling, to uselessFall of what it was, and further if many requests are rejected.
	// Under a limit, it stays the same until the rejections stop.
	uselessFall = 0.9
	// A rate has helped if the site has accepted so many turns for each rejection.
	turnsThatHelp = 100
	// certainty sets how rarely chance alone is taken for a limit again. That is about once in e to the power of twice as many turns.
	// Rare rejections come in bursts more often than their variance suggests, so fewer than leastExcess never count.
	certainty, leastExcess = 8, 6
)

// payoff finds out whether a lower rate ends the rejections.
type payoff struct {
	// turns and rejected count from when the score was 0, or from the last limit once the rejections are chance.
	turns, rejected int
	// last is the rate of the last incident, and top the highest since the score was 0. chance is the share of rejections that no rate avoids.
	score, last, top, chance float64
	// excess sums up the rejections beyond chance.
	excess float64
	// recent has the counts at the last incidents, the newest last.
	recent [5]checkpoint
}

type checkpoint struct {
	accepted, rejected int
	at                 time.Time
}

func (c checkpoint) rateUntil(later checkpoint) float64 {
	return float64(later.accepted-c.accepted) / later.at.Sub(c.at).Seconds()
}

func (p *payoff) share() float64 { return float64(p.rejected) / float64(max(p.turns, p.rejected, 1)) }

// isChance takes an incident at that rate, and reports whether lower rates have turned out not to help.
func (p *payoff) isChance(rate float64, now time.Time) bool {
	p.score -= 0.5
	if rate < undercut*p.last {
		p.score = min(p.score+1.5, chanceScore)
	}
	p.last = rate
	p.top = max(p.top, rate)
	p.recent = [5]checkpoint(append(p.recent[1:], checkpoint{p.turns - p.rejected, p.rejected, now}))
	oldest, middle, newest := p.recent[0], p.recent[2], p.recent[4]
	hasHelped := newest.accepted-middle.accepted > turnsThatHelp*(newest.rejected-middle.rejected)
	acceptsLess := middle.rateUntil(newest) < (uselessFall-p.share()/2)*oldest.rateUntil(middle)
	acceptsMost := newest.accepted-middle.accepted > newest.rejected-middle.rejected
	switch {
	case p.score <= 0, hasHelped:
		*p = payoff{last: rate, top: rate}
	case p.score >= chanceScore && p.share() <= mostChance && acceptsLess && acceptsMost:
		*p = payoff{score: chanceScore / 2, top: p.top, chance: p.share()}
		return true
	}
	return false
}

// exceedsChance reports whether the rejections have become clearly more than chance. It is a CUSUM test, because the share in a short
// sample is often far too high.
func (p *payoff) exceedsChance() bool {
	margin, variance := p.chance/4+0.1, p.chance*(1-p.chance)
	p.excess = max(p.excess-(p.chance+margin)*float64(p.turns), 0) + float64(p.rejected)
	p.turns = 0
	p.rejected = 0
	return p.excess > max(certainty*variance/margin, leastExcess)
}
