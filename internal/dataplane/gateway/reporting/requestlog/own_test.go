package requestlog_test

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/requestlog"
)

var (
	served = gatewayapi.Ending{Result: gatewayapi.OK, Status: 200}
	banned = gatewayapi.Ending{Result: gatewayapi.Banned, Status: 403}
)

func begin() *requestlog.Record {
	r := &requestlog.Record{}
	r.Begin("GET", "/", time.Now())
	return r
}

// addCheckedTry adds a rejected try that has caused that many control requests.
func addCheckedTry(r *requestlog.Record, controls int) {
	r.AddTry(requestlog.Try{Proxy: &gatewayapi.Proxy{}, Ending: banned})
	series := &requestlog.Series{}
	for range controls {
		series.Add(requestlog.ExplainRejection, "ns/a", served)
	}
	r.AddOwn(series, r.Tries())
}

func listed(r *requestlog.Record) gatewayapi.RecentRequest {
	var log requestlog.Log
	log.Add("team", "", "shop.example", r, time.Now())
	return log.Search(gatewayapi.RecentQuery{}, time.Now()).Requests[0]
}

func TestOwnRequestsThatDoNotFitAreCounted(t *testing.T) {
	const tries, controlsPerTry = 20, 50
	r := begin()
	for range tries {
		addCheckedTry(r, controlsPerTry)
	}

	got := listed(r)
	if len(got.Own) != gatewayapi.MaxOwnRequests || len(got.Own)+got.OmittedOwn != tries*controlsPerTry {
		t.Errorf("%d are listed and %d omitted", len(got.Own), got.OmittedOwn)
	}
	if got.Own[0].Try != got.Omitted+1 {
		t.Errorf("the first is for try %d, after %d omitted tries", got.Own[0].Try, got.Omitted)
	}
}

func TestTheDecisionsAboutAResumedTryStayWithThatTry(t *testing.T) {
	rest := begin()
	addCheckedTry(rest, 1)
	rest.SetStopRule("Stop/no-tries-left")

	r := begin()
	r.AddTry(requestlog.Try{Proxy: &gatewayapi.Proxy{}, Ending: served})
	r.AddResumed(rest)

	got := listed(r)
	if got.StopRule != "" || got.Tries[1].NextRules != "Stop/no-tries-left" || got.Own[0].Try != 2 {
		t.Errorf("got %+v", got)
	}
}
