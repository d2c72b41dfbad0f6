package judgement_test

import (
	"slices"
	"strconv"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

var limited = site.Sign{Outcome: site.Limited, Name: "429"}

// vendor is a rotating proxy at a site that serves each ID a quota of pages.
type vendor struct {
	store  *judgement.Store
	record judgement.Proxy
	ids    int
}

const quota = 5

func (v *vendor) newID() *judgement.Subject {
	v.ids++
	try := tryOf(&v.record, "shop.test")
	try.ExitID = strconv.Itoa(v.ids)
	try.VendorID = &judgement.VendorID{}
	return try
}

// serve gives the ID so many pages. It returns after which page the ID should first be renewed, or 0.
func (v *vendor) serve(id *judgement.Subject, pages int, renewal judgement.Renewal) (renewedAfter int) {
	for page := 1; page <= pages; page++ {
		effects := v.store.Performance.Responded(id,
			&judgement.Response{Summary: &site.Summary{Grade: site.Served}, Renewal: renewal}, start)
		if effects.RenewID {
			return page
		}
	}
	return 0
}

func (v *vendor) reject(id *judgement.Subject, r judgement.IDRejection) (judgement.Renewal, judgement.Effects) {
	return v.store.Performance.RejectedID(id, r, start)
}

func rejection(sign site.Sign, earlier ...*blocks.RejectedTry) judgement.IDRejection {
	return judgement.IDRejection{
		Exit: blocks.Exit{Rotating: true}, Earlier: earlier, Sign: sign}
}

// escape lets an ID meet the limit, after which a new ID serves the request.
func (v *vendor) escape() judgement.Effects {
	old := v.newID()
	v.serve(old, quota, judgement.Renewal{})
	renewal, effects := v.reject(old, rejection(limited))
	v.serve(v.newID(), 1, renewal)
	return effects
}

func TestPerformance_TriesANewIDOnlyForALimitThatMayBePerAddress(t *testing.T) {
	ofSession := rejection(limited)
	ofSession.KeepsExit = true
	earlier := func(sign site.Sign) *blocks.RejectedTry {
		return &blocks.RejectedTry{Rejection: rejection(sign).Rejection}
	}
	ofFixedProxy, ofBannedID := earlier(limited), earlier(limited)
	ofFixedProxy.Exit.Rotating = false
	ofBannedID.Verdict = blocks.ExitRefused

	for name, c := range map[string]struct {
		// limitedNewIDs have met the limit with their first request before.
		limitedNewIDs, pages int
		rejection            judgement.IDRejection
		escapes              bool
	}{
		"a 429 after some pages": {pages: quota, rejection: rejection(limited), escapes: true},
		"a 503 after some pages": {
			pages: quota, rejection: rejection(site.Sign{Outcome: site.Failed, Name: "503"}), escapes: true,
		},
		"not for a refusal":               {pages: quota, rejection: rejection(challenge)},
		"not for an ID without pages":     {rejection: rejection(limited)},
		"not for a session":               {pages: quota, rejection: ofSession},
		"not for a URL that always fails": {pages: quota, rejection: rejection(limited, earlier(limited))},
		"after a 429 in a lower tier": {
			pages: quota, rejection: rejection(limited, ofFixedProxy), escapes: true,
		},
		"after a 429 that was the ID's": {pages: quota, rejection: rejection(limited, ofBannedID), escapes: true},
		"after another kind of rejection": {
			pages: quota, rejection: rejection(limited, earlier(challenge)), escapes: true,
		},
		"not if new IDs are limited as well": {limitedNewIDs: 2, pages: quota, rejection: rejection(limited)},
	} {
		t.Run(name, func(t *testing.T) {
			v := &vendor{store: newStore()}
			for range c.limitedNewIDs {
				v.reject(v.newID(), rejection(limited))
			}

			id := v.newID()
			v.serve(id, c.pages, judgement.Renewal{})
			if got, effects := v.reject(id, c.rejection); got.Escapes != c.escapes || effects.RenewID {
				t.Errorf("got %+v and %+v, want the ID to be kept, and an escape: %t", got, effects, c.escapes)
			}
		})
	}
}

func TestPerformance_RenewsIDsBeforeTheLimitOnceThreeNewIDsHaveEscapedIt(t *testing.T) {
	v := &vendor{store: newStore()}
	for n := range 3 {
		if v.escape().RenewID {
			t.Errorf("an ID is renewed after only %d escapes", n)
		}
	}

	var renewedAfter []int
	for range 8 {
		renewedAfter = append(renewedAfter, v.serve(v.newID(), 2*quota, judgement.Renewal{}))
	}

	// Every eighth ID finds out whether the site allows more by now.
	if want := append(slices.Repeat([]int{quota}, 7), 0); !slices.Equal(renewedAfter, want) {
		t.Errorf("the IDs are renewed after %v pages, want %v", renewedAfter, want)
	}
	if !v.escape().RenewID {
		t.Error("an ID that has met the limit is kept")
	}
	if _, effects := v.reject(v.newID(), rejection(limited)); effects.RenewID {
		t.Error("an ID is renewed although the site has limited its first request")
	}
}

func TestPerformance_StopsTryingNewIDsOnceTheyHaveNotEscapedTheLimit(t *testing.T) {
	v := &vendor{store: newStore()}
	failedEscape := rejection(limited, &blocks.RejectedTry{Rejection: rejection(limited).Rejection})
	failedEscape.Escaped = true
	for range 2 {
		v.reject(v.newID(), failedEscape)
	}

	id := v.newID()
	v.serve(id, quota, judgement.Renewal{})
	if renewal, _ := v.reject(id, rejection(limited)); renewal.Escapes {
		t.Error("a limit on the whole account still costs new IDs")
	}
}

func TestStore_ForgetsWhatASiteHasShownAboutAnIDThatIsGone(t *testing.T) {
	s, try := newStore(), tryOf(&judgement.Proxy{}, "shop.test")
	request := requestOf(try, "/known")
	request.Exit = blocks.Exit{ID: "id", Name: "ns/a", Vendor: "a", Group: exitA.Group, Rotating: true}
	id := &judgement.VendorID{}
	for range 100 { // the pages of another site must not take the room
		id.AddSite(blocks.Key{Namespace: "ns", Site: "news.test"})
	}

	id.AddSite(try.Scope.Key)
	s.RecordServed(try, &blocks.Served{Request: request, Grade: site.Served}, start)
	before := s.Sites.Of(try).HasServed("id")
	s.ForgetID(id, "id", try.Spec)
	if after := s.Sites.Of(try).HasServed("id"); !before || after {
		t.Errorf("the site knows the ID before: %t, and afterwards: %t", before, after)
	}
}
