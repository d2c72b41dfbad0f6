package pushback_test

import (
	"net/http"
	"testing"
	"time"
)

// firstPacedPage comes when the rate of earlyLimit is known, and its rejections are no longer recent.
const firstPacedPage = 150

// earlyLimit teaches a rate and then rejects nothing, so that a test alone decides which later tries
// are rejected.
func earlyLimit() model {
	limit := bucket(0.5, 3, status(http.StatusTooManyRequests))
	return func(v *visit) *rejection {
		if v.page() >= 40 {
			return nil
		}
		return limit(v)
	}
}

// At a rate just above the limit, each exit is rejected about every other time. One request can get
// many of those rejections, while each of its control requests waits for the rate and is served.
func TestAPageThatKeepsMeetingAKnownLimitIsNotLost(t *testing.T) {
	const rejections = 10
	tries := 0
	isUnlucky := func(v *visit) bool {
		if v.page() != firstPacedPage {
			return false
		}
		tries++
		return tries <= rejections
	}

	s := newSetup(0)
	s.model = either(when(isUnlucky, status(http.StatusTooManyRequests)), earlyLimit())
	if r := crawlWithGateway(t, *s); r.delivered != r.pages {
		t.Errorf("a page is lost after %d tries: %v", tries, r)
	}
}

func TestOnlyTheFirstURLThatAlwaysGets429UnderALimitGetsManyTries(t *testing.T) {
	const laterPage = firstPacedPage + 400
	tries := map[int]int{}
	isBad := func(v *visit) bool {
		if v.page() != firstPacedPage && v.page() != laterPage {
			return false
		}
		tries[v.page()]++
		return true
	}

	s := newSetup(0)
	s.pages = laterPage + 10
	s.pageTime = 2 * time.Second // The first URL is then given up before the later one is requested.
	s.model = either(when(isBad, status(http.StatusTooManyRequests)), earlyLimit())
	r := crawlWithGateway(t, *s)
	if r.delivered != r.pages-2 || len(r.purchases) > 0 {
		t.Errorf("want all other pages and no purchase: %v", r)
	}
	if tries[firstPacedPage] > 22 || tries[laterPage] > 9 {
		t.Errorf("the tries of each page are %v, want at most 22 for the first and 9 for the later one, with two late tries each", tries)
	}
}
