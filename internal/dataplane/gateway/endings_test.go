package gateway_test

import (
	"net/http"
	"sync/atomic"
	"testing"
)

func TestEnding_AFailedPaidTryLeavesTheClientTheSitesResponse(t *testing.T) {
	var hasResponded atomic.Bool
	w := newWeb(t, func(rw http.ResponseWriter, _ visit) {
		if hasResponded.Swap(true) {
			panic(http.ErrAbortHandler)
		}
		rw.WriteHeader(http.StatusTooManyRequests)
	})
	w.addUnblocker()

	w.want("the response", w.startInspector().crawler("").get("/page").String(), "429 1 rate_limited")
	w.want("billed", w.billed(), "/page /page")
}
