package blocks_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

func TestAWorkingFileExcusesARefusedFileOfTheSameKind(t *testing.T) {
	for _, c := range []struct {
		name           string
		known, refused string
		exit           blocks.Exit
		verdict        blocks.Verdict
		noSearch       bool
	}{
		{"an object store lacks an image", "/a.png", "/b.png", exitA, blocks.Forbidden, true},
		{"the same through a new exit, which may be banned", "/a.png", "/b.png", exitB, blocks.Forbidden, false},
		{"a page beside images", "/a.png", "/b.html", exitA, blocks.Unknown, false},
		{"URLs without an extension", "/a", "/b", exitA, blocks.Unknown, false},
		{"scripts, which return anything", "/thumb.php", "/view.php", exitA, blocks.Unknown, false},
	} {
		tell(t, c.name, func(s *story) {
			s.reply(okFile, under(c.known))
			s.get(exitA, c.known)
			got := s.request(c.refused).meet(status403, c.exit)
			s.wantVerdict(got, c.verdict)
			wantEqual(s, "no search", got.NoSearch, c.noSearch)
		})
	}

	tell(t, "the front page excuses no file", func(s *story) {
		s.get(exitA, "", asPost)
		wantEqual(s, "no search", s.request("/b.png").meet(status403, exitA).NoSearch, false)
	})

	tell(t, "a refusal with an end is no missing file", func(s *story) {
		s.reply(okFile)
		s.get(exitA, "/a.png")
		s.wantVerdict(s.request("/b.png").meet(retryAfter(status403, time.Second), exitA), blocks.Unknown)
	})

	tell(t, "twenty files in a row, whatever errors come in between", func(s *story) {
		s.reply(okFile)
		s.get(exitA, "/a.png")
		for i := range 20 {
			s.meet(status502, exitB)
			wantEqual(s, "no search", s.request(fmt.Sprintf("/%d.png", i)).meet(status403, exitA).NoSearch, true)
		}
		wantEqual(s, "no search for the next", s.request("/b.png").meet(status403, exitA).NoSearch, false)
	})
}

func TestAFindingNamesTheURLsThatMaySimplyBeForbidden(t *testing.T) {
	blockPage := site.Summary{Outcome: site.Refused, Name: "redirect to /blocked"}
	refuseRun := func(s *story, response site.Summary, n int) {
		for i := range n {
			s.request(fmt.Sprint("/admin/", i)).meet(response, exitA)
		}
	}
	for _, c := range []struct {
		name          string
		response      site.Summary
		before, after func(s *story)
		want          string
	}{
		{name: "a run of refused POSTs", response: status403, want: "/admin/"},
		{name: "a block page", response: blockPage},
		{
			name: "refusals with an end", response: retryAfter(status403, time.Second),
			before: func(s *story) { refuseOnce(s, "/old/1") },
		},
		{name: "a retry has helped before", response: status403, before: func(s *story) {
			page := s.request("")
			page.meet(status403, exitB)
			page.try(exitA)
		}},
		{
			name: "another principal reads the finding", response: status403,
			after: func(s *story) { s.get(exitB, "", byPrincipal("other")) },
		},
		{
			name: "the finding is about another sign now", response: status403,
			after: func(s *story) { s.meet(blockPage, exitB, controlPath("/health")) },
		},
	} {
		tell(t, c.name, func(s *story) {
			s.crawl(4, 0, exitA)
			if c.before != nil {
				c.before(s)
			}
			refuseRun(s, c.response, 3)
			if c.after != nil {
				c.after(s)
			}

			wantEqual(s, "the path", s.finding(gatewayapi.Forbids).ForbiddenPath, c.want)
			wantEqual(s, "the path of another finding", s.finding(gatewayapi.NoControl).ForbiddenPath, "")
		}, asPost)
	}

	tell(t, "a run through an exit that has never worked is no such finding", func(s *story) {
		s.crawl(4, 0, exitB)
		refuseRun(s, status403, 10)
		wantEqual(s, "the finding", s.finding(gatewayapi.Forbids), nil)
	}, asPost)
}
