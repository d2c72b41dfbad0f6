package pushback_test

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// linkForms are the ways in which a link has its credentials. %[1]d is its number, and %[2]x a hash.
var linkForms = map[string]string{
	"a signature":        "/media/%[1]d.jpg?Expires=1700000000&Signature=%.16[2]x",
	"no stated end":      "/download/%[1]d?sig=%.4[2]x",
	"an unnamed hash":    "/download/%[1]d?h=%.16[2]x",
	"a short hash":       "/media/%[1]d.jpg?e=1700000000&s=%.3[2]x",
	"a path":             "/%.16[2]x/%[1]d.jpg",
	"fields in the path": "/exp=1700000000~hmac=%.16[2]x/%[1]d",
	"an album's token":   "/media/%[1]d.jpg?token=album%.0[2]x",
}

const futureEnd = "/media/%[1]d.jpg?Expires=2900000000&Signature=%.16[2]x"

// These forms only resemble signed links.
const (
	fixedToken = "/items/%[1]d?token=secret%.0[2]x"
	hashAsName = "/media/%.16[2]x-%[1]d.jpg"
)

// fetchLinks crawls a host that serves only links of that form, and applies m to those.
func fetchLinks(s *setup, form string, m model) {
	s.url = func(page int) (string, string) {
		return mainHost, fmt.Sprintf(form, page, sha256.Sum256(fmt.Append(nil, page)))
	}
	s.model = either(aBadURL.explains(when(func(v *visit) bool {
		return v.page() < 0 || strings.Contains(v.url, "_=")
	}, forbidden)), m)
}

// asImages makes the responses static files, which a site may serve to exits that it bans.
func asImages(s *setup) {
	s.pageFields = func(*visit) []message.Field { return []message.Field{{Name: "Content-Type", Value: "image/jpeg"}} }
}

// fetchAlbums crawls an album whose last links have lapsed, and then a fresh one.
func fetchAlbums(t *testing.T, form string, dead int, servesFrontPage bool, change func(*setup)) {
	// Each link of a long run waits for a second and a half, because every exit may be blocked.
	want := bounds{took: max(75*time.Second, time.Duration(dead)*1550*time.Millisecond)}
	fetchAlbumsWithin(t, want, form, dead, servesFrontPage, change)
}

// fetchAlbumsWithin is fetchAlbums with the time and the purchases of want.
func fetchAlbumsWithin(t *testing.T, want bounds, form string, dead int, servesFrontPage bool, change func(*setup)) {
	const firstDead, fresh = 10, 20
	s := newSetup(0)
	s.pages, s.clients = firstDead+dead+fresh, 1
	change(s)
	fetchLinks(s, form, pages(func(n int) bool { return n >= firstDead && n < firstDead+dead }, forbidden))
	links, refusedFrontPages, tries := s.model, 0, make([]int, s.pages)
	s.model = func(v *visit) *rejection {
		switch {
		case v.path() != "/":
			tries[v.page()]++
		case servesFrontPage:
			return nil
		default:
			refusedFrontPages++
		}
		return links(v)
	}

	r := crawlWithGateway(t, *s)
	want.lost, want.rejected = dead, 10*dead
	if err := want.check(r); err != nil || slices.Contains(r.findings, "testing") || slices.Contains(r.findings, "bans") {
		t.Errorf("%v; want no finding against an exit, and at most %+v", r, want)
	}
	if most := slices.Max(tries); most > 10 {
		t.Errorf("one link was tried %d times", most)
	}
	if refusedFrontPages > 20 {
		t.Errorf("the front page, which never works, was requested %d times", refusedFrontPages)
	}
	if servesFrontPage && slices.Contains(r.findings, "no_control") {
		t.Errorf("%v; want no finding that a control page is missing", r)
	}
}

// linkCrawls are the ways in which a host of signed links is crawled.
var linkCrawls = map[string]func(*setup){
	"a pool": unchanged, "one proxy": onListOf(1), "a list": onListOf(30),
	"a list and eight connections": func(s *setup) { onListOf(30)(s); s.clients = 8 },
	"a vendor":                     func(s *setup) { s.vendor, s.members = true, 0 },
	"eight connections":            func(s *setup) { s.clients = 8 },
	"a session":                    func(s *setup) { s.sessions = true },
	"two tiers":                    func(s *setup) { s.vendor = true },
	"eight sessions":               func(s *setup) { s.sessions, s.clients = true, 8 },
}

// longCrawls are the linkCrawls that also get very long runs of refusals, which take long to simulate.
var longCrawls = []string{"a pool", "a list and eight connections", "a vendor", "a session"}

func TestLapsedLinksBlockNoExit(t *testing.T) {
	for name, form := range linkForms {
		t.Run(name, func(t *testing.T) { fetchAlbums(t, form, 10, false, unchanged) })
	}
	for name, change := range linkCrawls {
		t.Run(name+" and images", func(t *testing.T) {
			fetchAlbums(t, linkForms["a signature"], 10, false, func(s *setup) { change(s); asImages(s) })
		})
		for _, c := range []struct {
			dead            int
			servesFrontPage bool
		}{{10, false}, {10, true}, {40, false}, {40, true}, {200, false}} {
			t.Run(fmt.Sprintf("%s, %d links, front page %t", name, c.dead, c.servesFrontPage), func(t *testing.T) {
				fetchAlbums(t, linkForms["no stated end"], c.dead, c.servesFrontPage, change)
			})
		}
	}
}

// Links that are unlikely to have lapsed can still be missing, as those of a deleted album are.
func TestMissingLinksBlockNoGroup(t *testing.T) {
	for name, change := range linkCrawls {
		t.Run(name, func(t *testing.T) {
			images := func(s *setup) { change(s); asImages(s) }
			fetchAlbums(t, futureEnd, 20, false, images)

			want := bounds{bought: 1, took: 75 * time.Second}
			if strings.HasPrefix(name, "eight") { // The links that wait for the new exit are in a long pause.
				want.took = 3 * time.Minute
			}
			fetchAlbumsWithin(t, want, futureEnd, 40, false, images)
		})
	}
}

func TestLapsedLinksBlockNoGroupHoweverManyTheyAre(t *testing.T) {
	for _, name := range longCrawls {
		t.Run(name, func(t *testing.T) {
			fetchAlbumsWithin(t, bounds{bought: 3, took: 12 * time.Minute}, linkForms["no stated end"], 300, false, linkCrawls[name])
		})
	}
}

func TestSignedLinksOutlastABlockOfEveryExit(t *testing.T) {
	for name, change := range linkCrawls {
		for _, form := range []string{"no stated end", "a signature"} {
			t.Run(name+" and "+form, func(t *testing.T) {
				s := newSetup(0)
				s.pages, s.clients = 100, 1
				change(s)
				asImages(s)
				fetchLinks(s, linkForms[form], outage(30*time.Second, forbidden))

				want := bounds{rejected: 80}
				if s.clients == 1 { // Only the third link in a row suggests a block.
					want.lost = 2
				}
				r := crawlWithGateway(t, *s)
				if err := want.check(r); err != nil {
					t.Errorf("%v; %v", r, err)
				}
			})
		}
	}
}

// As signed links, they would be given up at a rate of 40 a minute.
func TestUnsignedURLsThatResembleLinksWaitOutABlock(t *testing.T) {
	for kind, c := range map[string]struct {
		form   string
		change func(*setup)
		lost   int
	}{
		"one key in all URLs": {fixedToken, unchanged, 4},
		// A random URL makes a poor control page, so it takes a few to blame each exit.
		"images named by their hash": {hashAsName, asImages, 20},
	} {
		for _, name := range []string{"a pool", "one proxy", "a list and eight connections"} {
			t.Run(kind+", "+name, func(t *testing.T) {
				s := newSetup(0)
				s.pages, s.clients = 140, 1
				linkCrawls[name](s)
				c.change(s)
				fetchLinks(s, c.form, outage(100*time.Second, forbidden))

				r := crawlWithGateway(t, *s)
				if err := (bounds{lost: c.lost, rejected: 800, bought: 1}).check(r); err != nil {
					t.Errorf("%v; %v", r, err)
				}
			})
		}
	}
}

func TestLinksWithAPastEndAreGivenUpAtOnce(t *testing.T) {
	isDead := func(page int) bool { return page >= 10 && page < 50 }
	s := newSetup(0)
	s.pages, s.clients = 70, 1
	fetchLinks(s, futureEnd, pages(isDead, forbidden))
	s.url = func(page int) (string, string) {
		ends := time.Now().Add(time.Hour)
		if isDead(page) {
			ends = time.Now().Add(-time.Hour)
		}
		return mainHost, fmt.Sprintf("/media/%d.jpg?se=%s&sig=%[1]x", page, ends.UTC().Format(time.RFC3339))
	}

	r := crawlWithGateway(t, *s)
	t.Log("the crawl has taken", r.took)
	if err := (bounds{lost: 40, rejected: 100, took: 3 * time.Second}).check(r); err != nil {
		t.Errorf("%v; %v", r, err)
	}
}

func TestSignedLinksAreGivenUpSlowlyInALongBlock(t *testing.T) {
	for _, c := range []struct {
		name, form string
		lasts      time.Duration
		bounds
	}{
		{"no stated ends for a minute", linkForms["no stated end"], time.Minute, bounds{lost: 40, rejected: 250}},
		{"no stated ends for ten minutes", linkForms["no stated end"], 10 * time.Minute, bounds{lost: 285, rejected: 1700, bought: 3}},
		{"future ends for ten minutes", futureEnd, 10 * time.Minute, bounds{lost: 130, rejected: 900, bought: 4}},
	} {
		for name, change := range linkCrawls {
			if c.lasts > time.Minute && !slices.Contains(longCrawls, name) {
				continue
			}
			t.Run(c.name+", "+name, func(t *testing.T) {
				s := newSetup(0)
				s.pages, s.clients = c.lost+110, 1
				change(s)
				fetchLinks(s, c.form, outage(c.lasts, forbidden))

				r := crawlWithGateway(t, *s)
				if err := c.check(r); err != nil {
					t.Errorf("%v; %v", r, err)
				}
			})
		}
	}
}

func TestABanAtAHostOfSignedLinks(t *testing.T) {
	one, most, all := func(n int) bool { return n == 1 }, func(n int) bool { return n%4 != 0 }, func(int) bool { return true }
	allButLast := func(n int) bool { return n != 3 } // A single session begins on the first member.
	oneClient := func(s *setup) { s.clients = 1 }
	for name, c := range map[string]struct {
		isBanned func(member int) bool
		form     string
		change   func(*setup)
		bounds
	}{
		"one of a pool":               {one, linkForms["a signature"], oneClient, bounds{rejected: 30, bought: 1}},
		"one of a list":               {one, linkForms["no stated end"], func(s *setup) { onListOf(4)(s); oneClient(s); asImages(s) }, bounds{rejected: 30}},
		"most of a pool":              {most, linkForms["a signature"], unchanged, bounds{rejected: 60, bought: 3}},
		"most of a list":              {most, linkForms["a path"], onListOf(4), bounds{rejected: 60}},
		"most of a pool, with images": {most, linkForms["a signature"], asImages, bounds{rejected: 80, bought: 3}},
		// A request can meet only banned exits before they are known.
		"most of a long list": {most, linkForms["no stated end"], onListOf(30), bounds{lost: 4, rejected: 90}},
		"most of the sessions": {most, linkForms["no stated end"], func(s *setup) { s.sessions = true },
			bounds{lost: 6, rejected: 100, bought: 3}},
		"most of a pool, in one session": {allButLast, linkForms["no stated end"], func(s *setup) { s.sessions, s.clients = true, 1 },
			bounds{lost: 2, rejected: 40, bought: 1}},
		"all of the lower tier": {all, linkForms["no stated end"], func(s *setup) { s.vendor = true }, bounds{rejected: 100, bought: 4}},
		// Up to 20 links in a row may be missing, although they state an end that has not come.
		"a whole pool":                       {all, linkForms["a signature"], unchanged, bounds{lost: 20, rejected: 250, bought: 4}},
		"a whole pool, with hashes as names": {all, hashAsName, unchanged, bounds{rejected: 100, bought: 4}},
		"a large pool that starts exits slowly": {all, futureEnd, func(s *setup) { s.members, s.newExit = 30, 90*time.Second },
			bounds{lost: 20, rejected: 250, bought: 30}},
		"a large pool, in one session": {all, futureEnd, func(s *setup) { s.members, s.sessions, s.clients = 30, true, 1 },
			bounds{lost: 20, rejected: 250, bought: 4}},
		// Up to 200 links that state no end may have lapsed.
		"a whole pool, without stated ends": {all, linkForms["no stated end"], func(s *setup) { s.pages = 400 },
			bounds{lost: 200, rejected: 1100, bought: 4}},
		"a whole pool, with one key in all URLs": {all, "/items/%[1]d?api_key=secret%.0[2]x", unchanged,
			bounds{rejected: 100, bought: 4}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSetup(0)
			c.change(s)
			banned, requests := map[string]bool{}, 0
			for n := range s.members {
				banned[member(n)] = c.isBanned(n)
			}
			fetchLinks(s, c.form, aBan.explains(when(func(v *visit) bool {
				requests++
				return requests > 60 && banned[v.address]
			}, forbidden)))

			r := crawlWithGateway(t, *s)
			if err := c.check(r); err != nil {
				t.Errorf("%v; %v", r, err)
			}
			if strings.HasPrefix(name, "one of") && slices.Contains(r.findings, "forbids") {
				t.Errorf("%v; want no finding that links which work elsewhere are forbidden", r)
			}
		})
	}
}

func TestMissingLinksWaitOnlyOnceForAPoolThatStartsNoExit(t *testing.T) {
	noNewExit := func(s *setup) { s.newExit = 24 * time.Hour }
	fetchAlbumsWithin(t, bounds{bought: 1, took: 7 * time.Minute}, futureEnd, 100, false, noNewExit)
}
