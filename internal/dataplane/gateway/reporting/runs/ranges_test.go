package runs

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/losses"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

func TestRun_OnlyARangeThatResumesAFailedOneOvertakesIt(t *testing.T) {
	ranged := func(offsets string) *message.Request {
		m := get("/video")
		m.Fields = []message.Field{{Name: "Range", Value: "bytes=" + offsets}}
		return m
	}
	ledger := losses.NewLedger()
	run := New(ledger)

	resumed, abandoned := run.Begin(ranged("0-99"), "shop.test"), run.Begin(ranged("100-199"), "shop.test")
	fetch(run, ranged("50-99"), gatewayapi.Ending{Result: gatewayapi.OK, Status: 206})
	for _, r := range []*Request{resumed, abandoned} {
		r.End(gatewayapi.Ending{Result: gatewayapi.Failed, Error: gatewayapi.CodeClientLeft}, gatewayapi.Results{})
	}
	if lost := ledger.Report().URLs; len(lost) != 1 || lost[0].Range != "bytes=100-199" {
		t.Errorf("the losses are %v", lost)
	}
}
