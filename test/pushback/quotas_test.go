package pushback_test

import (
	"fmt"
	"math"
	"net/http"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// quotaAPI allows each address a number of requests in a period, which begins with the first of them.
type quotaAPI struct {
	requests int
	period   time.Duration
}

// serve makes s crawl the API, whose rejections have Retry-After. With statesQuota, all of its
// responses also have RateLimit fields.
func (q quotaAPI) serve(s *setup, statesQuota bool) {
	used, resets := map[string]int{}, map[string]time.Time{}
	s.statesQuota = statesQuota
	s.model = aLimit.explains(func(v *visit) *rejection {
		if !v.now.Before(resets[v.address]) {
			used[v.address], resets[v.address] = 0, v.now.Add(q.period)
		}
		used[v.address]++

		left, reset := q.requests-used[v.address], fmt.Sprint(math.Ceil(resets[v.address].Sub(v.now).Seconds()))
		if statesQuota {
			v.fields = []message.Field{
				{Name: "RateLimit-Remaining", Value: fmt.Sprint(max(left, 0))}, {Name: "RateLimit-Reset", Value: reset},
			}
		}
		if left >= 0 {
			return nil
		}
		return (&rejection{status: http.StatusTooManyRequests, fields: v.fields}).with("Retry-After", reset)
	})
	s.pageFields = func(v *visit) []message.Field { return v.fields }
}

// Eight connections want more than the API allows, and leave after 20 seconds.
func TestQuota_RateLimitFieldsMakeNoCrawlWorse(t *testing.T) {
	api := quotaAPI{requests: 10, period: 40 * time.Second}
	for name, change := range map[string]func(*setup){
		"quick pages": func(s *setup) { s.pageTime = 5 * time.Millisecond },
		"slow pages":  unchanged,
		"ten proxies": onListOf(10),
		"sessions":    func(s *setup) { s.sessions = true },
		"a cookie":    func(s *setup) { s.cookies, s.pageTime = true, 5*time.Millisecond },
	} {
		t.Run(name, func(t *testing.T) {
			if name != "slow pages" {
				tier.Full(t, "it crawls for eight simulated minutes")
			}
			crawl := func(statesQuota bool) *result {
				s := newSetup(0)
				listOf(s, 4)
				s.pages, s.crawlTime, s.timeout = math.MaxInt, 4*time.Minute, 20*time.Second
				change(s)
				api.serve(s, statesQuota)
				return crawlWithGateway(t, *s)
			}

			with, without := crawl(true), crawl(false)
			t.Logf("with the fields: %d pages, %v; without: %d pages, %v", with.delivered, with.failures, without.delivered, without.failures)
			// Chance decides whether the clients outlast the first pause, and a quota is used only to 95%.
			if with.failures["timeout"] >= without.failures["timeout"]+with.clients || with.delivered < without.delivered*93/100 {
				t.Error("want about as many pages and as few timeouts with the fields as without them")
			}
		})
	}
}
