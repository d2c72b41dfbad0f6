package pushback_test

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/test/limiter"
)

// disruptedWorld is a steady crawl with a fault that affects only some exits, some minutes or one
// host. Its clients have no retries.
type disruptedWorld struct {
	*changingWorld
	// wait is how long the gateway may hold a request.
	wait time.Duration
	// excusedLosses is how many requests the fault may cost.
	excusedLosses int
}

// generateDisrupted chooses one of the three faults by the seed modulo three, so that a small run
// has enough worlds of each.
func generateDisrupted(seed int) *disruptedWorld {
	w := &disruptedWorld{changingWorld: newChangingWorld(seed, 4)}
	w.random = rand.New(rand.NewPCG(uint64(seed), 16))
	w.clients = pick(w.random, 4, 8, 8, 16)
	w.pageTime = 500 * time.Millisecond
	w.wait = seconds(pick(w.random, 60.0, 170))
	w.parameters = fmt.Sprint(",wait=", w.wait.Seconds())

	faults := []func(){w.drawUnequalQuotas, w.drawLongOutage, w.drawRefusedHost}
	faults[uint(seed)%uint(len(faults))]()
	return w
}

// drawUnequalQuotas leaves one or two exits only a part of the quota, as if other customers shared
// them.
func (w *disruptedWorld) drawUnequalQuotas() {
	const lasts, perMinute = 20 * time.Minute, 24.0
	w.members = pick(w.random, 4, 5, 8)
	shared, leftPerMinute := pick(w.random, 1, 1, 2), perMinute/pick(w.random, 2.0, 6, 6)
	announces := pick(w.random, saysQuota, saysQuota, saysTruth, saysNothing)
	w.statesQuota = announces == saysQuota

	quota := func(pages float64) episode {
		return w.limited(lasts, limiter.FixedWindow(pages/60, 60, 0), byAddress, http.StatusTooManyRequests, announces)
	}
	e := quota(perMinute)
	e.name += fmt.Sprintf(", but only %g for %d of the exits", leftPerMinute, shared)
	e.model = either(among(shared, quota(leftPerMinute).model), e.model)
	e.allowed = (float64(w.members-shared)*perMinute + float64(shared)*leftPerMinute) / 60
	w.then(e)

	w.traits = traitNames{"unequal quotas", "unequal quotas, and announces " + announces}
}

// drawLongOutage takes the site down for longer than the clients' wait. The gateway may then fail
// one request for each connection and wait.
func (w *disruptedWorld) drawLongOutage() {
	w.members = pick(w.random, 1, 4, 4, 10)
	lasts := pick(w.random, 4*time.Minute, 7*time.Minute, 30*time.Minute)
	code, announces := pick(w.random, 429, 500, 502, 503, 503, 504), pick(w.random, saysNothing, saysNothing, saysTruth)
	isLimited := w.random.IntN(3) == 0

	usual := w.healthy(5 * time.Minute)
	if isLimited {
		limit := limiter.TokenBucket(w.demand/2/float64(w.members), 5)
		usual = w.limited(usual.lasts, limit, byAddress, http.StatusTooManyRequests, saysNothing)
	}
	name := fmt.Sprintf("down with %d, announces %s", code, announces)
	for _, e := range []episode{usual, {name: name, lasts: lasts, model: downFor(lasts, code, announces)}, usual, usual} {
		w.then(e)
	}
	w.excusedLosses = w.clients * int(math.Ceil(lasts.Seconds()/w.wait.Seconds()))

	w.traits = traitNames{"an outage longer than the wait", "an outage, and announces " + announces}
	w.traits.addIf(isLimited, "an outage of a limited site")
}

// downFor rejects every request for that long after the first one.
func downFor(lasts time.Duration, code int, announces string) model {
	var ends time.Time
	return anOutage.explains(func(v *visit) *rejection {
		ends = cmp.Or(ends, v.now.Add(lasts))
		return rejectionFor(ends.Sub(v.now), code, announces)
	})
}

// rejectionFor returns the response of a site that rejects a request for the time left, or nil if
// none is left. announces is saysNothing or saysTruth.
func rejectionFor(left time.Duration, code int, announces string) *rejection {
	switch {
	case left <= 0:
		return nil
	case announces == saysTruth:
		return status(code).with("Retry-After", fmt.Sprint(math.Ceil(left.Seconds())))
	}
	return status(code)
}

// drawRefusedHost makes all proxies refuse one of two hosts from the second minute on, as a vendor
// does that adds a host to its blocklist.
func (w *disruptedWorld) drawRefusedHost() {
	w.members = pick(w.random, 1, 4, 10)
	w.otherHostEvery = pick(w.random, 2, 2, 5, 20)
	w.outage = &proxyOutage{kind: offAllowList, begins: time.Minute, lasts: time.Hour, only: "other.test:80"}

	refused := w.healthy(5 * time.Minute)
	refused.name = fmt.Sprintf("the proxies refuse the host of one page in %d", w.otherHostEvery)
	refused.allowed -= w.demand / float64(w.otherHostEvery)
	w.then(w.healthy(w.outage.begins))
	w.then(refused)

	w.traits = traitNames{"a host that is refused in mid-crawl"}
}

// unexcusedLosses counts the pages of the main host that r has lost beyond the excused ones.
func (w *disruptedWorld) unexcusedLosses(r *result) int {
	lost := 0
	for page := range r.asked {
		if _, isDelivered := r.deliveredAt[page]; !isDelivered && w.request(0, page).Host == mainHost {
			lost++
		}
	}
	return max(lost-w.excusedLosses, 0)
}

func TestWorlds_DisruptionsCostOnlyWhatTheyAffect(t *testing.T) {
	all := inEveryWorld(t, max(min(*worlds*6/5, 36), *worlds/5), func(t *testing.T, seed int) outcome {
		w := generateDisrupted(seed)
		r := crawlWithGateway(t, w.setup)

		o, story := w.outcomeOf(r)
		o.Lost = float64(w.unexcusedLosses(r))
		o.FallsShort = o.Lost > 0 || o.Percent < 70
		o.describe("as fast", "seed %d: %.0f%% of the allowed pages, %.0f lost, %d rejected; %d exits, %d clients, a wait of %v; %s",
			seed, o.Percent, o.Lost, r.rejected, w.members, w.clients, w.wait, story)
		return o
	})
	all.shareAtMost(t, "disruption_worlds_share_that_falls_short", fallsShort, 0.07, 0.05)
	all.shareAtMost(t, "disruption_worlds_share_with_missing_page", missesAPage, 0.03, 0.02)
}
