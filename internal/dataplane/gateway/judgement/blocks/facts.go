package blocks

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
)

// fact is something that has been learned about one kind of rejection at a site, such as a status
// or a challenge.
type fact uint8

const (
	// meansLimit says that exits which got this kind of rejection have worked again by themselves,
	// and have shown a rate. A limit that is only on a login does not count.
	meansLimit fact = iota
	// endsByItself says that an exit which was shown to be the cause of this kind of rejection has
	// worked again, as after a limit or an outage. Stated ends that vary suggest the same.
	endsByItself
	// statesTrueEnds says that an exit has worked again after it was told an end. Under a limit on
	// all exits together, the other exits can find the site closed again by then.
	statesTrueEnds
	// limitsMostExits says that most exits in use have met the limit, so that it is not the limit of
	// one exit. It can still be a limit on their total.
	limitsMostExits
	// meansChance says that a URL which got this kind of rejection has worked later.
	meansChance
	// meansBadURL says that a URL kept getting this kind of rejection through exits that work.
	meansBadURL
	// meansOutage says that all exits have got this kind of rejection again and again, whatever
	// their rate.
	meansOutage
	// bansByAddress says that an exit which had worked was banned for this kind of rejection.
	bansByAddress
	// ignoresAddress says that the old exits came back by themselves after one was replaced as a
	// trial, and that the new exit did no better.
	ignoresAddress
	// retryHelps says that a refused request has succeeded later, through any exit of the same group.
	retryHelps
	// coversFrontPage says that an exit which got this kind of rejection was refused the front page too,
	// or got a block page instead of that page's usual refusal.
	coversFrontPage
)

// lifetime is for how long a fact holds after it was last seen.
func (f fact) lifetime() time.Duration { return cmp.Or(otherLifetimes[f], model.FactLifetime) }

var otherLifetimes = map[fact]time.Duration{
	meansChance:     time.Minute,
	bansByAddress:   time.Hour,
	ignoresAddress:  time.Hour,
	retryHelps:      time.Hour,
	coversFrontPage: time.Hour,
}

type factKey struct {
	fact fact
	sign site.Sign
	// principal is empty for a fact about the whole site.
	principal string
}

// facts has when each fact expires. It is bounded, because a sign (a kind of rejection) never
// contains text of a response.
type facts map[factKey]time.Time

func (all facts) hold(f fact, sign site.Sign, now time.Time) bool {
	return all[factKey{fact: f, sign: sign}].After(now)
}

// haveEnded reports whether rejections of that kind have ended by themselves.
func (all facts) haveEnded(sign site.Sign, now time.Time) bool {
	return all.hold(meansLimit, sign, now) || all.hold(endsByItself, sign, now)
}

func (all facts) forget(f fact, sign site.Sign) { delete(all, factKey{fact: f, sign: sign}) }
