package blocks_test

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

// This file has the steps that the stories about limits and outages share.

const crawlInterval = 100 * time.Millisecond

// crawlFor requests about ten new pages a second through those of the exits that are open.
func (s *story) crawlFor(d time.Duration, exits ...blocks.Exit) {
	for end := s.now.Add(d); s.now.Before(end); {
		s.crawl(len(exits), crawlInterval, exits...)
	}
}

// replyUntil is reply for a response that ends when the result is called.
func (s *story) replyUntil(response site.Summary, matches ...match) (end func()) {
	hasEnded := false
	s.reply(response, append(matches, func(visit) bool { return !hasEnded })...)
	return func() { hasEnded = true }
}

// awaitAccess waits until e may take a request.
func (s *story) awaitAccess(e blocks.Exit) {
	s.t.Helper()
	for end := s.now.Add(2 * time.Hour); s.standing(e).Access != blocks.Open; s.wait(crawlInterval / 2) {
		if s.now.After(end) {
			s.t.Fatalf("%s stays out of use", e.ID)
		}
	}
}

// failTests sends n new requests through e, each as soon as e may take it.
func (s *story) failTests(n int, e blocks.Exit) {
	s.t.Helper()
	for range n {
		s.awaitAccess(e)
		if s.get(e, "") == nil {
			s.t.Fatalf("%s was served", e.ID)
		}
	}
}

// untilServed repeats the request through e, whenever e may take it.
func (f *fetch) untilServed(e blocks.Exit) {
	f.story.t.Helper()
	for range 100 {
		f.story.awaitAccess(e)
		if f.try(e) == nil {
			return
		}
	}
	f.story.t.Fatalf("%s is never served through %s", f.Path, e.ID)
}

// meetLimit has the site reject e three times in a row, and then serve the rejected request. That
// is the least which shows a limit.
func (s *story) meetLimit(e blocks.Exit, response site.Summary, options ...option) {
	s.t.Helper()
	s.reply(response, through(e), times(3))
	s.request("", options...).untilServed(e)
}

// wantFindings compares the conclusions of the report, in any order.
func (s *story) wantFindings(want ...gatewayapi.Conclusion) {
	s.t.Helper()
	var got []gatewayapi.Conclusion
	for _, f := range s.report().Findings {
		got = append(got, f.Conclusion)
	}
	slices.Sort(got)
	if !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		s.t.Errorf("after %v, the findings are %v, want %v", s.now.Sub(storyStart), got, want)
	}
}

// wantFinding returns the finding with that conclusion.
func (s *story) wantFinding(c gatewayapi.Conclusion) gatewayapi.Finding {
	s.t.Helper()
	f := s.finding(c)
	if f == nil {
		s.t.Fatalf("after %v, %q is missing from the findings %+v", s.now.Sub(storyStart), c, s.report().Findings)
	}
	return *f
}

func (s *story) wantUnsure(c gatewayapi.Conclusion, want bool) {
	s.t.Helper()
	if f := s.wantFinding(c); f.Unsure != want {
		s.t.Errorf("after %v, %q is unsure: %t, want %t", s.now.Sub(storyStart), c, f.Unsure, want)
	}
}

// sendMany begins n new requests through e. Their responses are under way until arrive is called.
func (s *story) sendMany(n int, e blocks.Exit) (arrive func()) {
	var tries []func() *blocks.RejectedTry
	for range n {
		tries = append(tries, s.request("").send(e))
		s.advanceTo(s.now.Add(time.Millisecond))
	}

	return func() {
		for _, try := range tries {
			try()
		}
	}
}
