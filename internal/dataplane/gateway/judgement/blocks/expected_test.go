package blocks_test

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

var (
	withPrice    = site.Summary{Grade: site.Served, Has: 1}
	withoutPrice = site.Summary{Outcome: site.Refused, Name: "lacks a text", NeedsGET: true, Lacks: 1}
)

func TestOnlyAPageThatHasHadAnExpectedTextCanShowItsLoss(t *testing.T) {
	for _, c := range []struct {
		name     string
		options  []option
		hadPrice []string
		want     []string
	}{
		{"a product page", nil, []string{"/item"}, []string{"/item?_"}},
		{"a text that no page has had", nil, nil, nil},
		{
			"a product page rather than one of the same section",
			[]option{inItsSection}, []string{"/item"}, []string{"/item?_"},
		},
		{
			"a controlPath that has had the text", []option{controlPath("/health")},
			[]string{"/health", "/item"}, []string{"/health"},
		},
		{
			"the same for a login", []option{controlPath("/health"), withLogin(1)},
			[]string{"/health"}, []string{"/health"},
		},
		{"a controlPath that has not", []option{controlPath("/health")}, []string{"/item"}, nil},
	} {
		tell(t, c.name, func(s *story) {
			for _, path := range c.hadPrice {
				s.reply(withPrice, under(path))
				s.get(exitA, path)
			}
			s.warmUp(exitA)
			wantControlFor(s, withoutPrice, exitA, c.want...)
		}, c.options...)
	}

	tell(t, "a login's other pages are not checked if the Site has a controlPath", func(s *story) {
		s.meet(withPrice, exitA)
		s.wantControls()
	}, controlPath("/health"), withLogin(1))
}

func TestAMistypedExpectedTextPausesNoExit(t *testing.T) {
	s := newStory(t)
	s.warmUp(exitA)
	for range 20 {
		s.wantVerdict(s.meet(withoutPrice, exitA), blocks.Unknown)
	}
	s.wantAccess(exitA, blocks.Open)
}

func TestOnlyAPageWithTheTextClearsAnExitThatHasLackedIt(t *testing.T) {
	s := newStory(t)
	s.warmUp(exitA)
	lacks := func() site.TextsID {
		id, _ := s.standing(exitA).WrongPages.Lacks()
		return id
	}

	s.meet(withoutPrice, exitA)
	s.get(exitA, "/list")
	afterListing := lacks()
	s.meet(withPrice, exitA)
	if afterListing != withoutPrice.Lacks || lacks() != 0 {
		t.Errorf("the exit lacks %d after a listing, and %d after a page with the text", afterListing, lacks())
	}
}
