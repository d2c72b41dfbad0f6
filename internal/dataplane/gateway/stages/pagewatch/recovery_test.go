package pagewatch_test

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/exitstest"
)

func TestStage_EndsTheFindingWhenTheEarlierPageWorksAgainAndFindsItAgainLater(t *testing.T) {
	withCrawl(t, afterTenPages(holdOn), func(_ *testing.T, cr *crawl) {
		cr.getPages(60)
		cr.wantConclusion(gatewayapi.UnknownPage)

		cr.serve = func(visit) page { return product }
		cr.getPages(1)
		cr.wantConclusion("")

		cr.serve = func(visit) page { return holdOn }
		cr.getPages(30)
		cr.wantConclusion(gatewayapi.UnknownPage)
	})
}

func TestStage_KeepsTheFindingWhileOnlyAnotherExitGetsPages(t *testing.T) {
	withCrawl(t, forExitA(holdOn), func(t *testing.T, cr *crawl) {
		cr.getPages(100)
		before := len(cr.checks)
		cr.clock.Step(time.Minute)
		cr.getPages(200)

		cr.wantConclusion(gatewayapi.UnknownPage)
		if repeated := len(cr.checks) - before; repeated != 1 {
			t.Errorf("the check was repeated %d times within a minute", repeated)
		}
	})
}

func TestStage_UnbanEndsOnlyTheFindingThatItNames(t *testing.T) {
	for order, want := range map[gatewayapi.Unban]gatewayapi.Conclusion{
		{Name: "ns/b", Target: exitstest.Host}:    "",
		{Name: "ns/a"}:                            "",
		{Name: "ns/b"}:                            gatewayapi.UnknownPage,
		{Name: "ns/a", Target: "other.test"}:      gatewayapi.UnknownPage,
		{Name: "other/a", Target: exitstest.Host}: gatewayapi.UnknownPage,
	} {
		withCrawl(t, forExitA(holdOn), func(_ *testing.T, cr *crawl) {
			cr.getPages(100)
			cr.stage.Unban([]gatewayapi.Unban{order})
			cr.wantConclusion(want)
		})
	}
}
