package site_test

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

func TestOutline_DiffersOnlyIfTheSameRequestGetsClearlyAnotherPage(t *testing.T) {
	outline := func(accept, contentType string, length int64) site.Outline {
		return site.OutlineOf(
			&message.Head{Fields: []message.Field{{Name: "Accept", Value: accept}}},
			&message.Head{Fields: []message.Field{{Name: "Content-Type", Value: contentType}}, Length: length},
		)
	}
	if unknown := (site.Outline{}); unknown.Matches(unknown) || unknown.Differs(unknown) {
		t.Error("two unknown outlines were compared")
	}

	usual := outline("*/*", "text/xml", 240)
	for name, c := range map[string]struct {
		other            site.Outline
		matches, differs bool
	}{
		"a longer request ID": {outline("*/*", "text/xml", 275), true, false},
		"no stated length":    {outline("*/*", "text/xml", message.Chunked), true, false},
		"another type":        {outline("*/*", "text/html", 240), false, true},
		"a much longer page":  {outline("*/*", "text/xml", 900), false, true},
		"an empty page":       {outline("*/*", "text/xml", 0), false, true},
		"a negotiated type":   {outline("text/html", "text/html", 900), false, false},
		"an unknown outline":  {site.Outline{}, false, false},
	} {
		for _, pair := range [][2]site.Outline{{usual, c.other}, {c.other, usual}} {
			if matches, differs := pair[0].Matches(pair[1]), pair[0].Differs(pair[1]); matches != c.matches || differs != c.differs {
				t.Errorf("%s: matches is %t, and differs is %t", name, matches, differs)
			}
		}
	}
}
