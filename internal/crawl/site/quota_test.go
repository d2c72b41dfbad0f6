package site

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

func TestQuotaEnds_NeedsAFreshSuccessWithAUsedUpQuotaAndItsReset(t *testing.T) {
	const usedUp, reset = "X-RateLimit-Remaining: 0", "X-RateLimit-Reset: 20"
	for _, c := range []struct {
		path     string
		response *message.Head
		want     time.Duration
	}{
		{"/", head(200, usedUp, reset), 20 * time.Second},
		{"/", head(201, `RateLimit: "daily";r=0;t=7`), 7 * time.Second},
		{"/", head(200, usedUp), 0},
		{"/", head(200, "X-RateLimit-Remaining: 1", reset), 0},
		{"/", head(200, "Retry-After: 5"), 0},
		{"/", head(200, usedUp, reset, "Age: 5"), 0},
		{"/", head(404, usedUp, reset), 0},
		{"/free", head(200, usedUp, reset), 0},
	} {
		got := expecting.Summarize(c.path, &message.Response{Head: *c.response, Body: &message.Buffer{}}, time.Now())
		if got.QuotaEnds != c.want || got.Outcome != Normal {
			t.Errorf("%s, %d %v: got %+v, want the end %v", c.path, c.response.Status, c.response.Fields, got, c.want)
		}
	}
}
