package blocks_test

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

func TestRefusalsDuringAUselessControlBlameTheExitOnlyIfNoPageCameBetweenThem(t *testing.T) {
	for name, c := range map[string]struct {
		servesPage bool
		want       blocks.Access
	}{
		"ten in a row":        {false, blocks.AwaitsTest},
		"a page between them": {true, blocks.Open},
	} {
		t.Run(name, func(t *testing.T) {
			s, a := newStory(t), list(2)[0]
			s.warmUp(a)
			s.reply(status403, under("/refused"))
			s.reply(status503, toControls)
			s.holdsControls = true
			s.get(a, "/refused")

			var pageArrives func() *blocks.RejectedTry
			if c.servesPage {
				pageArrives = s.request("").send(a)
			}

			for _, letter := range "abcdefghi" {
				s.get(a, "/refused/"+string(letter))
			}
			if c.servesPage {
				pageArrives()
			}
			s.sendControls()
			s.wantAccess(a, c.want)
		})
	}
}

func TestChanceWithOneSignDoesNotDropARateThatAnotherHasTaught(t *testing.T) {
	s, a := newStory(t), list(2)[0]
	s.warmUp(a)
	crawlWithErrors := func(interval time.Duration, options ...option) {
		for range 20 {
			for range 7 {
				s.get(a, "", options...)
				s.wait(interval)
			}
			s.reply(status502, times(1))
			f := s.request("", options...)
			f.try(a)
			f.try(a)
		}
	}

	crawlWithErrors(50 * time.Millisecond)
	crawlWithErrors(time.Second, func(f *fetch) { f.Rates.Site = 1 })
	wantEffects[blocks.LearnRate](s, 0)
}
