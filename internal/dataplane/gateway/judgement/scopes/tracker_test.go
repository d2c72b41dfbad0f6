package scopes

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// play passes responses through one exit to a new tracker, a second apart. The letters s and p are
// pages of /search and /product, and S and P their rejections. E rejects /search with an end, i is
// an image, and a dot lets 20 seconds pass.
func play(sign site.Sign, script string) (*Tracker, time.Time) {
	t, now := &Tracker{}, time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, step := range script {
		now = now.Add(time.Second)
		if step == '.' {
			now = now.Add(19 * time.Second)
			continue
		}

		r := Response{Host: "shop.test", URL: "/product/1", Static: step == 'i'}
		if strings.ContainsRune("sSE", step) {
			r.URL = "/search?q=1"
		}
		if strings.ContainsRune("SPE", step) {
			r.Sign = sign
		}
		if step == 'E' {
			r.RetryAfter = 2 * time.Minute
		}

		r.Request = Request{Path: ClassOf(r.Host, r.URL), Exit: "a", Sent: now}
		t.Observe(&r, now)
	}
	return t, now
}

var tooMany, forbidden = site.Sign{Outcome: site.Limited, Name: "429"}, site.Sign{Outcome: site.Refused, Name: "403"}

func TestAClassIsSeparateOnlyOnEvidence(t *testing.T) {
	for _, c := range []struct {
		name   string
		sign   site.Sign
		script string
		want   bool
	}{
		{"others are served between its rejections", tooMany, "ssSppSppS", true},
		{"others are served before its end", tooMany, "ssEpp", true},
		{"others are served only afterwards", tooMany, "ssSSSpppppp", false},
		{"others are rejected too", tooMany, "ssSppSPpSPpS", false},
		{"only images are served", tooMany, "ssSiiSiiS", false},
		{"it has never worked", forbidden, "SppSppS", false},
		{"single URLs are forbidden", forbidden, "ssSpsSpSsSpSsSpSsSpS", false},
		{"the limit turns out to be wider", tooMany, "ssSppSppSP", false},
		{"another class fails by chance", tooMany, "ssSppSppSppppP", true},
		{"a refusal may be a limit per minute", forbidden, "ssSppSppS.S.S.S", true},
		{"a longer one is none", forbidden, "ssSppSppS.S.S.S.S", false},
		{"unless the section has worked since", forbidden, "ssSppSppSsS.S.S.S.S", true},
	} {
		tracker, _ := play(c.sign, c.script)
		if got := tracker.ScopeOf(Classes{Path: ClassOf("shop.test", "/search/2")}) != nil; got != c.want {
			t.Errorf("%s: separate is %t", c.name, got)
		}
	}
}

func TestOnlyOneRequestOfAnotherClassTestsAStatedEnd(t *testing.T) {
	tracker, now := play(tooMany, "ssE")
	begins := func(path string, after time.Duration) bool {
		return tracker.BeginTest(&Request{
			Path: ClassOf("shop.test", path), Exit: "a", Sent: now.Add(after),
		}, ByPath)
	}
	if got := fmt.Sprint(begins("/search", 0), begins("/product", 0),
		begins("/about", 90*time.Second)); got != "false true false" {
		t.Error(got)
	}
}

func TestEverNewSegmentsTakeNoMemoryAndDisplaceNoSection(t *testing.T) {
	tracker, now := play(tooMany, "ssEpp")
	r := Response{
		Host: "shop.test",
		Path: ClassOf("shop.test", "/"), Exit: "b", Sent: now,
	}
	for n := range uint64(30_000) {
		r.Path.narrow = n/3 + 1
		r.Sign = []site.Sign{{}, {}, forbidden}[n%3]
		tracker.Observe(&r, now)
	}

	if tracker.Bytes() > 100<<10 || tracker.ScopeOf(Classes{Path: ClassOf("shop.test", "/search")}) == nil {
		t.Errorf("the tracker takes %d bytes, or has lost its section", tracker.Bytes())
	}
}

func TestASegmentThatMayBeASecretIsNotShown(t *testing.T) {
	for path, shown := range map[string]bool{
		"/search?key=1": true, "/v2/a": true, "/bot123:AAbb/send": false, "/9f86d081884c": false, "/<b>": false,
	} {
		if name := ClassOf("", path).name(path); strings.HasPrefix(path, name) != shown {
			t.Errorf("%s is shown as %s", path, name)
		}
	}
}
