package blocks_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

func toHeads(v visit) bool { return v.isHead }

// checkLinks sends a HEAD and then a GET for each of n URLs, as a link checker does.
func checkLinks(s *story, n int) {
	s.warmUp(exitA)
	for i := range n {
		path := fmt.Sprint("/link/", i)
		s.request(path, asHead, noGuess).failThrough(exitA)
		s.get(exitA, path)
	}
}

func TestAHeadGetsOneTryAtASiteThatServesOnlyGET(t *testing.T) {
	for _, c := range []struct {
		name      string
		heads     site.Summary
		links     int
		next      site.Summary
		nextIsGET bool
		final     bool
	}{
		{"three links have worked by GET", status403, 3, status403, false, true},
		{"two have", status403, 2, status403, false, false},
		{"a refused GET", status403, 3, status403, true, false},
		{"a HEAD with another error", status403, 3, status502, false, false},
		{"a limit applies to every method", status429, 3, status429, false, false},
		{
			"so does a stated end", retryAfter(status503, time.Second), 3,
			retryAfter(status503, time.Second), false, false,
		},
	} {
		tell(t, c.name, func(s *story) {
			s.reply(c.heads, toHeads)
			checkLinks(s, c.links)
			page := s.request("")
			page.IsHead = !c.nextIsGET
			wantEqual(s, "final", page.meet(c.next, exitA).Final, c.final)
		})
	}

	tell(t, "such HEADs do not count as forbidden URLs", func(s *story) {
		s.reply(status403, toHeads)
		checkLinks(s, 3)
		s.wait(15 * time.Minute)
		s.crawl(20, 0, exitA)
		s.request("", asHead).failThrough(exitA)
		s.knows(status403, factChance)
		wantEqual(s, "excused tries", s.meet(status403, exitA).ExtraTries, 1)
	})
}

func TestAFailedHeadIsWorthASearchOnlyOnceAHeadHasWorked(t *testing.T) {
	s := newStory(t)
	s.warmUp(exitA)
	wantEqual(s, "no search for the first HEAD", s.meet(status403, exitA, asHead).NoSearch, true)
	wantEqual(s, "no search for a GET", s.meet(status403, exitA).NoSearch, false)
	s.get(exitA, "", asHead)
	wantEqual(s, "no search for a later HEAD", s.meet(status403, exitA, asHead).NoSearch, false)
}
