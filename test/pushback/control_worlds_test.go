package pushback_test

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

var forbidden = status(http.StatusForbidden)

func listOf(s *setup, members int) {
	s.listed = true
	s.members = members
	s.pageTime = 300 * time.Millisecond
}

// withAllowances bans each address after one to eight pages, and returns their sum.
func withAllowances(s *setup) (total int) {
	left := map[string]int{}
	for i := range s.members {
		left[member(i)] = s.between(1, 8)
		total += left[member(i)]
	}
	s.model = aBan.explains(when(func(v *visit) bool {
		left[v.address]--
		return left[v.address] < 0
	}, forbidden))
	return total
}

// guestQuota limits each address's requests without a cookie, as Django REST framework's
// AnonRateThrottle does.
func guestQuota(n int, period time.Duration) model {
	guest := func(v *visit) string {
		if v.cookie != "" {
			return ""
		}
		return v.address
	}
	return perKey(guest, n, period, status(http.StatusTooManyRequests), true)
}

func everyFifth(page int) bool { return page%5 == 4 }

// imagesBehindACache sets up a crawl of images. Their cache ignores the query, and asks origin only
// for an image that it has not stored.
func imagesBehindACache(s *setup, origin model) {
	s.url = func(page int) (string, string) { return mainHost, fmt.Sprintf("/img/%d.jpg", page) }
	s.pageFields = func(*visit) []message.Field { return []message.Field{{Name: "Content-Type", Value: "image/jpeg"}} }
	stored := map[string]bool{}
	s.model = func(v *visit) *rejection {
		if stored[v.path()] {
			return nil
		}
		r := origin(v)
		stored[v.path()] = r == nil
		return r
	}
}

// missingFiles is an object store, which responds with 403 to a missing file and to /.
func missingFiles(first, count int) model {
	return when(func(v *visit) bool { return v.page() < 0 || v.page() >= first && v.page() < first+count }, forbidden)
}

func withoutHead(r *rejection) model {
	return when(func(v *visit) bool { return v.method == http.MethodHead }, r)
}

// controlWorld is a crawl in which control requests can cost more than their results are worth.
type controlWorld struct {
	setup
	// trait is the kind of site, and about has its details.
	trait, about string
	// unobtainable counts the pages that no client can get.
	unobtainable int
}

func generateForControls(seed int) *controlWorld {
	w := &controlWorld{setup: *newSetup(seed)}
	w.random = rand.New(rand.NewPCG(uint64(seed), 12))
	listOf(&w.setup, pick(w.random, 3, 8, 20))
	w.jitter = 0.2
	w.clients = pick(w.random, 1, 4, 8, 16)
	w.pages = w.between(30, 60) * min(w.clients, 8)

	pick(w.random, w.banPartOfTheList, w.allowEachAddressAFewPages, w.limitGuests, w.loseFiles, w.failHeads)()
	return w
}

func (w *controlWorld) banPartOfTheList() {
	w.members = pick(w.random, 20, 50, 200)
	banned := w.members * w.between(2, 7) / 10
	w.model = aBadExit.explains(among(banned, always(forbidden)))
	w.trait = "banned addresses"
	w.about = fmt.Sprintf("%d banned addresses", banned)
}

func (w *controlWorld) allowEachAddressAFewPages() {
	w.members = pick(w.random, 40, 100, 200)
	allowed := withAllowances(&w.setup)
	w.pages = allowed * w.between(85, 95) / 100
	w.trait = "allowances"
	w.about = fmt.Sprintf("allowances of %d pages in all", allowed)
}

func (w *controlWorld) limitGuests() {
	quota, period := w.between(2, 20), pick(w.random, time.Minute, time.Hour)
	w.cookies = true
	w.sessions = w.random.IntN(2) == 0
	w.model = either(aLimit.explains(guestQuota(quota, period)), pages(everyFifth, forbidden))
	w.unobtainable = w.pages / 5
	w.trait = "a quota for guests"
	w.about = fmt.Sprintf("%d requests of guests in %v, and private pages; sessions: %t", quota, period, w.sessions)
}

func (w *controlWorld) loseFiles() {
	w.unobtainable = w.between(5, 18)
	imagesBehindACache(&w.setup, missingFiles(w.pages/3, w.unobtainable))
	w.trait = "missing files"
	w.about = fmt.Sprintf("%d missing files in a row", w.unobtainable)
}

func (w *controlWorld) failHeads() {
	code := pick(w.random, http.StatusForbidden, http.StatusInternalServerError, http.StatusServiceUnavailable)
	w.headFirst = true
	w.model = withoutHead(status(code))
	w.trait = "a HEAD that never works"
	w.about = fmt.Sprintf("%d for each HEAD, which the loop does not send", code)
}

func TestWorlds_ControlsCostLessThanWhatTheyDecide(t *testing.T) {
	all := inEveryWorld(t, (*worlds+4)/5, func(t *testing.T, seed int) outcome {
		w := generateForControls(seed)
		wanted := w.pages - w.unobtainable
		ours, loop := crawlWithGateway(t, w.setup), crawlWithPeer(t, generateForControls(seed).setup, wanted)

		o := ours.outcome(wanted, traitNames{w.trait})
		o.Peer = loop.totals(wanted)
		o.FallsShort = o.Lost > 0 || o.Seconds > 1.5*o.Peer.Seconds+30
		o.describe("as good", "seed %d: %v; the loop: %.0f s, %d rejected; %d exits, %d clients; %s",
			seed, ours, o.Peer.Seconds, loop.rejected, w.members, w.clients, w.about)
		return o
	})

	all.shareAtMost(t, "control_worlds_share_worse_than_loop", fallsShort, 0.03, 0.05)
	all.shareAtMost(t, "control_worlds_share_with_missing_page", missesAPage, 0.01, 0.02)
}
