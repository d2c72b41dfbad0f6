package pushback_test

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// The site is nginx with secure_link. The client is wget -r, which fetches an index, robots.txt and
// then the links of the index over one connection.
func TestLinksThatAreSignedForAnAddressCostFewRejections(t *testing.T) {
	const links = 20
	for _, members := range []int{8, 40} {
		t.Run(fmt.Sprint(members, " proxies"), func(t *testing.T) {
			simulate(t, func(s *setup) check {
				fetchSignedLinks(s, members, links)
				return bounds{rejected: 5}.check
			})
		})
	}
}

// If a style sheet is fetched between the index and its links, the gateway cannot see which exit
// the links are signed for.
func TestSignedLinksAreNotLostIfAnotherFileComesBeforeThem(t *testing.T) {
	simulate(t, func(s *setup) check {
		fetchSignedLinks(s, 8, 20)
		wget := s.personalize
		s.personalize = func(client int, req *message.Request) {
			if wget(client, req); req.Path == "/robots.txt" {
				req.Path = "/style.css"
			}
		}
		return bounds{rejected: 20}.check
	})
}

func fetchSignedLinks(s *setup, members, links int) {
	listOf(s, members)
	s.clients = 1
	s.pages = 2 + links
	s.personalize = func(_ int, req *message.Request) {
		switch req.Path {
		case "/page/0":
		case "/page/1":
			req.Path = "/robots.txt"
		default:
			addParameter(req, fmt.Sprintf("md5=%.16x&expires=2147483647", sha256.Sum256([]byte(req.Path))))
		}
	}

	signedFor := ""
	s.model = when(func(v *visit) bool {
		if v.url == "/page/0" && signedFor == "" {
			signedFor = v.address
		}
		return strings.Contains(v.url, "md5=") && v.address != signedFor
	}, forbidden)
}

// Random URLs may be signed, so a refused one is retried through the last exit that its connection
// has used. That must neither keep the banned entries in use nor keep the crawl on a few exits.
func TestRandomURLsStillFindTheBannedEntriesOfALongList(t *testing.T) {
	const members, banned = 40, 20
	simulate(t, func(s *setup) check {
		listOf(s, members)
		s.pages = 800
		s.personalize = func(_ int, req *message.Request) {
			addParameter(req, fmt.Sprintf("id=%.16x", sha256.Sum256([]byte(req.Path))))
		}

		isBanned, pages := map[string]bool{}, map[string]int{}
		for _, n := range s.random.Perm(members)[:banned] {
			isBanned[member(n)] = true
		}
		s.model = when(func(v *visit) bool {
			pages[v.address]++
			return isBanned[v.address]
		}, forbidden)

		return func(r *result) error {
			if most, even := slices.Max(slices.Collect(maps.Values(pages))), s.pages/(members-banned); most > 3*even {
				return fmt.Errorf("one exit has got %d requests, and an even share is %d", most, even)
			}
			return bounds{rejected: 3 * banned}.check(r)
		}
	})
}
