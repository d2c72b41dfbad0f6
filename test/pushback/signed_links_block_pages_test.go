package pushback_test

import (
	"cmp"
	"fmt"
	"net/http"
	"testing"
	"time"
)

// blockPage differs from the response with which a host of links refuses its front page.
var blockPage = forbidden.with("Content-Type", "text/html; charset=UTF-8")

// outageFromPage rejects every request for the time d, beginning with the first for that page.
func outageFromPage(page int, d time.Duration, r *rejection) model {
	var began time.Time
	return anOutage.explains(when(func(v *visit) bool {
		if v.page() >= page {
			began = cmp.Or(began, v.now)
		}
		return v.now.Sub(began) < d
	}, r))
}

func TestSignedLinksWaitOutABlockThatLooksUnlikeADeadLink(t *testing.T) {
	for kind, c := range map[string]struct {
		block *rejection
		lost  int
	}{
		"a block page": {blockPage, 0},
		// Without a control request, it takes a few links to blame each exit, as it does other URLs.
		"the status 999": {status(999), 26},
	} {
		for name, change := range linkCrawls {
			t.Run(kind+", "+name, func(t *testing.T) {
				s := newSetup(0)
				s.pages, s.clients = 150, 1
				change(s)
				fetchLinks(s, linkForms["no stated end"], func(*visit) *rejection { return nil })
				s.model = either(outage(time.Minute, c.block), s.model)

				r := crawlWithGateway(t, *s)
				if err := (bounds{lost: c.lost, rejected: 250, bought: 1}).check(r); err != nil {
					t.Errorf("%v; %v", r, err)
				}
			})
		}
	}
}

// The links that a block has held up can lapse meanwhile, so none of them shows that it has ended.
func TestLinksThatLapseDuringABlockKeepNoExitPaused(t *testing.T) {
	for name, change := range linkCrawls {
		t.Run(name, func(t *testing.T) {
			s := newSetup(0)
			s.pages, s.clients = 80, 1
			change(s)
			fetchLinks(s, linkForms["no stated end"], pages(func(n int) bool { return n >= 30 && n < 50 }, forbidden))
			s.model = either(outageFromPage(30, 10*time.Second, blockPage), s.model)

			r := crawlWithGateway(t, *s)
			// The block is taken for a limit, so the links are tried at a learned rate.
			if err := (bounds{lost: 20, rejected: 380, took: 5 * time.Minute}).check(r); err != nil {
				t.Errorf("%v; %v", r, err)
			}
		})
	}
}

// One odd refusal of the front page must not make the usual one look like a block page.
func TestLapsedLinksBlockNoExitAfterAStrayBlockPage(t *testing.T) {
	for stray := 1; stray <= 3; stray++ {
		t.Run(fmt.Sprint("in response ", stray), func(t *testing.T) {
			s := newSetup(0)
			s.pages, s.clients = 50, 1
			fetchLinks(s, linkForms["no stated end"], pages(func(n int) bool { return n >= 20 && n < 30 }, forbidden))
			frontPages := 0
			s.model = either(chance.explains(when(func(v *visit) bool {
				isFrontPage := v.path() == "/" && v.method == http.MethodGet
				if isFrontPage {
					frontPages++
				}
				return isFrontPage && frontPages == stray
			}, blockPage)), s.model)

			r := crawlWithGateway(t, *s)
			if err := (bounds{lost: 10, rejected: 100, took: 40 * time.Second}).check(r); err != nil {
				t.Errorf("%v; %v", r, err)
			}
		})
	}
}

// The front page is fetched ever more rarely, so its usual refusal must be kept for as long as links work.
func TestSignedLinksWaitOutABlockPageLateInASlowCrawl(t *testing.T) {
	s := newSetup(0)
	s.pages, s.clients, s.pageTime = 130, 1, 15*time.Second
	fetchLinks(s, linkForms["no stated end"], func(*visit) *rejection { return nil })
	s.model = either(outageAfter(130, time.Minute, blockPage), s.model)

	r := crawlWithGateway(t, *s)
	if err := (bounds{rejected: 250, bought: 1}).check(r); err != nil {
		t.Errorf("%v; %v", r, err)
	}
}

// A block that has covered the front page does not show that the next one will.
func TestSignedLinksOutlastTheirOwnBlockAfterABlockPage(t *testing.T) {
	for name, change := range linkCrawls {
		t.Run(name, func(t *testing.T) {
			s := newSetup(0)
			s.pages, s.clients = 200, 1
			change(s)
			fetchLinks(s, linkForms["no stated end"], outageFromPage(120, 30*time.Second, forbidden))
			s.model = either(outageFromPage(30, 10*time.Second, blockPage), s.model)

			want := bounds{rejected: 200}
			if s.clients == 1 { // Once the first link is given up, it takes six in a row to suggest a block.
				want.lost = 5
			}
			r := crawlWithGateway(t, *s)
			if err := want.check(r); err != nil {
				t.Errorf("%v; %v", r, err)
			}
		})
	}
}

// Lapsed links look like a block if the host has changed its error page since the front page was fetched.
func TestFreshLinksEndAPauseThatANewErrorPageHasCaused(t *testing.T) {
	for _, name := range []string{"one proxy", "a list", "a list and eight connections"} {
		t.Run(name, func(t *testing.T) {
			s := newSetup(0)
			s.pages, s.clients = 140, 1
			linkCrawls[name](s)
			fetchLinks(s, linkForms["no stated end"], pages(func(n int) bool { return n >= 100 && n < 110 }, forbidden))
			links, hasChanged := s.model, false
			s.model = func(v *visit) *rejection {
				hasChanged = hasChanged || v.page() >= 90
				r := links(v)
				if r != nil && hasChanged {
					return r.with("Content-Type", "text/html; charset=UTF-8")
				}
				return r
			}

			// Each dead link uses up its wait, and so do the fresh ones that other connections send meanwhile.
			r := crawlWithGateway(t, *s)
			if err := (bounds{lost: 10 + s.clients - 1, rejected: 450, took: 30 * time.Minute}).check(r); err != nil {
				t.Errorf("%v; %v", r, err)
			}
		})
	}
}

// The images have shown that the exits work, and the links that test them must not be used up.
func TestSignedLinksOutlastALongBlockPage(t *testing.T) {
	for name, change := range linkCrawls {
		t.Run(name, func(t *testing.T) {
			s := newSetup(0)
			s.pages, s.clients = 80, 1
			change(s)
			asImages(s)
			fetchLinks(s, linkForms["no stated end"], func(*visit) *rejection { return nil })
			s.model = either(outage(2*time.Minute, blockPage), s.model)

			want := bounds{rejected: 250, bought: 2}
			if name == "a vendor" || name == "a session" { // A crawl of ordinary pages loses one there too.
				want.lost = 1
			}
			r := crawlWithGateway(t, *s)
			if err := want.check(r); err != nil {
				t.Errorf("%v; %v", r, err)
			}
		})
	}
}

func TestSignedImagesOutlastABanOfTheirPoolWithABlockPage(t *testing.T) {
	s := newSetup(0)
	s.clients = 8
	asImages(s)
	fetchLinks(s, linkForms["no stated end"], func(*visit) *rejection { return nil })
	banned, requests := map[string]bool{}, 0
	for n := range s.members {
		banned[member(n)] = true
	}
	s.model = either(aBan.explains(when(func(v *visit) bool {
		requests++
		return requests > 60 && banned[v.address]
	}, blockPage)), s.model)

	r := crawlWithGateway(t, *s)
	if err := (bounds{rejected: 80, bought: s.members}).check(r); err != nil {
		t.Errorf("%v; %v", r, err)
	}
}
