package pushback_test

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

func TestBrokenRangesOfAFileStopNoOther(t *testing.T) {
	const file = "/video/1"
	for _, sessions := range []bool{false, true} {
		for _, retries := range []int{0, 2} {
			t.Run(fmt.Sprintf("session %t, %d retries", sessions, retries), func(t *testing.T) {
				s := newSetup(0)
				listOf(s, 10)
				s.pages, s.clients, s.sessions, s.retries = 30, 1, sessions, retries
				part := 0
				s.personalize = func(_ int, req *message.Request) {
					part = (&visit{url: req.Path}).page()
					req.Path = file
					req.Fields = append(req.Fields, message.Field{Name: "Range", Value: fmt.Sprintf("bytes=%d000-%[1]d999", part)})
				}
				s.model = aBadURL.explains(when(func(v *visit) bool {
					return v.url == file && v.method == http.MethodGet && (part == 10 || part == 20)
				}, status(http.StatusInternalServerError)))

				r := crawlWithGateway(t, *s)
				if r.delivered != 28 || r.took > time.Minute || slices.Contains(r.findings, "down") {
					t.Errorf("%v; want 28 ranges within a minute", r)
				}
			})
		}
	}
}

// linkForms are the ways in which a link has its credentials. %[1]d is its number, and %[2]x a hash.
var linkForms = map[string]string{
	"a signature":        "/media/%[1]d.jpg?Expires=1700000000&Signature=%.16[2]x",
	"a token":            "/download/%[1]d?token=%.4[2]x",
	"an unnamed hash":    "/download/%[1]d?h=%.16[2]x",
	"a short hash":       "/media/%[1]d.jpg?e=1700000000&s=%.3[2]x",
	"a path":             "/%.16[2]x/%[1]d.jpg",
	"fields in the path": "/exp=1700000000~hmac=%.16[2]x/%[1]d",
	"an album's token":   "/media/%[1]d.jpg?token=album%.0[2]x",
}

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

// fetchAlbums crawls an album whose last ten links have lapsed, and then a fresh one.
func fetchAlbums(t *testing.T, form string, change func(*setup)) {
	const firstDead, dead, fresh = 10, 10, 20
	s := newSetup(0)
	s.pages, s.clients = firstDead+dead+fresh, 1
	change(s)
	fetchLinks(s, form, pages(func(n int) bool { return n >= firstDead && n < firstDead+dead }, forbidden))
	frontPages := 0
	s.model = either(func(v *visit) *rejection {
		if v.path() == "/" {
			frontPages++
		}
		return nil
	}, s.model)

	r := crawlWithGateway(t, *s)
	want := bounds{lost: dead, rejected: 10 * dead, took: 75 * time.Second}
	if s.sessions { // Only a move can show a session whether its exit is banned.
		want.bought = 1
	}
	if err := want.check(r); err != nil || slices.Contains(r.findings, "testing") || slices.Contains(r.findings, "bans") {
		t.Errorf("%v; want no finding against an exit, and at most %+v", r, want)
	}
	if frontPages > 2*dead {
		t.Errorf("the front page, which never works, was requested %d times", frontPages)
	}
}

func TestLapsedLinksBlockNoExit(t *testing.T) {
	for name, form := range linkForms {
		t.Run(name, func(t *testing.T) { fetchAlbums(t, form, unchanged) })
	}
	for name, change := range map[string]func(*setup){
		"one proxy": onListOf(1), "a list": onListOf(30),
		"a list and eight connections": func(s *setup) { onListOf(30)(s); s.clients = 8 },
		"a vendor":                     func(s *setup) { s.vendor, s.members = true, 0 },
		"eight connections":            func(s *setup) { s.clients = 8 },
		"a session":                    func(s *setup) { s.sessions = true },
	} {
		t.Run(name, func(t *testing.T) { fetchAlbums(t, linkForms["a token"], change) })
		t.Run(name+" and images", func(t *testing.T) {
			fetchAlbums(t, linkForms["a signature"], func(s *setup) { change(s); asImages(s) })
		})
	}
}

func TestABanAtAHostOfSignedLinks(t *testing.T) {
	one, most, all := func(n int) bool { return n == 1 }, func(n int) bool { return n%4 != 0 }, func(int) bool { return true }
	oneClient := func(s *setup) { s.clients = 1 }
	for name, c := range map[string]struct {
		isBanned func(member int) bool
		form     string
		change   func(*setup)
		bounds
	}{
		"one of a pool":               {one, linkForms["a signature"], oneClient, bounds{rejected: 30, bought: 1}},
		"most of a pool":              {most, linkForms["a signature"], unchanged, bounds{rejected: 60, bought: 3}},
		"most of a list":              {most, linkForms["a path"], onListOf(4), bounds{rejected: 60}},
		"most of a pool, with images": {most, linkForms["a signature"], asImages, bounds{rejected: 80, bought: 3}},
		// A request can meet only banned exits before they are known.
		"most of a long list": {most, linkForms["a token"], onListOf(30), bounds{lost: 4, rejected: 90}},
		"most of the sessions": {most, linkForms["a token"], func(s *setup) { s.sessions = true },
			bounds{lost: 6, rejected: 100, bought: 3}},
		// Until more than 20 links in a row are refused, they may all have lapsed.
		"a whole pool": {all, linkForms["a signature"], unchanged, bounds{lost: 20, rejected: 250, bought: 4}},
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
		})
	}
}
