package main

import (
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/test/limiter"
)

// noResponse is the status for a request that is never answered.
const noResponse = 0

// limit lets a site serve this number of pages to an address in any period. Further requests get
// the status.
type limit struct {
	pages  int
	period time.Duration
	status int
}

func banAfter(pages int) *limit { return &limit{pages, limiter.Forever, http.StatusForbidden} }

func limitPerAddress(pages int, period time.Duration) *limit {
	return &limit{pages, period, http.StatusTooManyRequests}
}

// visitor is a client address. Its number is how many other addresses the site had seen before it.
type visitor struct {
	address net.IP
	number  int
}

// rule returns the status for a request. The site numbers its requests from 1.
type rule func(v *visitor, request int) int

func refuseEveryFifthAddress(v *visitor, _ int) int {
	if (uint64(v.number)+*seed)%5 == 0 {
		return http.StatusForbidden
	}
	return http.StatusOK
}

// banAllBut serves only the entries of the list that have these indexes. The last byte of an exit's
// address is the number of its entry, counted from 1.
func banAllBut(entries []int) rule {
	return func(v *visitor, _ int) int {
		if slices.Contains(entries, int(v.address[3])-1) {
			return http.StatusOK
		}
		return http.StatusForbidden
	}
}

// ignoreRequest makes exactly one connection fall silent. A client cannot tell whether the site or
// the proxy is the cause.
func ignoreRequest(ignored int) rule {
	return func(_ *visitor, request int) int {
		if request == ignored {
			return noResponse
		}
		return http.StatusOK
	}
}
