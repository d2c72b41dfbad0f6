package retry_test

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/exitstest"
)

// BenchmarkNormalPage measures a request that is served at its first try, with its record.
func BenchmarkNormalPage(b *testing.B) {
	fleet := exitstest.NewFleet(exitstest.Proxy("a"), exitstest.Proxy("b"))
	stage := newStage(b, fleet, []reply{served})
	b.ReportAllocs()
	for b.Loop() {
		resp, failed := stage.RoundTrip(b.Context(), newRequest(fleet, pagePath))
		if failed != nil {
			b.Fatal(failed.Text)
		}
		resp.Body.Close()
	}
}
