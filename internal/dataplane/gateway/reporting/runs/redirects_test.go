package runs

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/losses"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// A client can follow a redirect on another connection as soon as it has the head.
func TestRun_ARedirectToItselfIsNoLossIfItEndsAfterThePageThatFollows(t *testing.T) {
	ledger := losses.NewLedger()
	run := New(ledger)
	first := run.Begin(get("/start"), "shop.test")
	first.NoteRedirect(&message.Head{Status: 302, Fields: []message.Field{{Name: "Location", Value: "/start"}}})

	fetch(run, get("/start"), page)
	first.End(gatewayapi.Ending{Result: gatewayapi.OK, Status: 302}, gatewayapi.Results{})

	if lost := ledger.Report(); lost.Count != 0 || ledger.Pages() != 1 {
		t.Errorf("there are %d pages, and the losses are %+v", ledger.Pages(), lost)
	}
}
