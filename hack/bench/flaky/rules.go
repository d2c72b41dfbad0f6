package main

import (
	"net"
	"net/http"
	"slices"
	"time"
)

// noResponse is the status for a request that is never answered.
const noResponse = 0

// visitor is what a site remembers of an address.
type visitor struct {
	address net.IP
	// number counts the addresses that the site has seen earlier.
	number int
	served []time.Time
}

// rule returns the status for a request. The site numbers its requests from 1.
type rule func(v *visitor, request int) int

func banAfter(pages int) rule {
	return func(v *visitor, _ int) int {
		if len(v.served) >= pages {
			return http.StatusForbidden
		}
		return http.StatusOK
	}
}

func refuseEveryFifthAddress(v *visitor, _ int) int {
	if (uint64(v.number)+*seed)%5 == 0 {
		return http.StatusForbidden
	}
	return http.StatusOK
}

// banAllBut serves only the entries of the list that have these indexes. The last byte of an exit's address counts the entries from 1.
func banAllBut(entries []int) rule {
	return func(v *visitor, _ int) int {
		if slices.Contains(entries, int(v.address[3])-1) {
			return http.StatusOK
		}
		return http.StatusForbidden
	}
}

func limitPerAddress(pages int, period time.Duration) rule {
	return func(v *visitor, _ int) int {
		v.served = slices.DeleteFunc(v.served, func(at time.Time) bool { return time.Since(at) > period })
		if len(v.served) >= pages {
			return http.StatusTooManyRequests
		}
		return http.StatusOK
	}
}

// ignoreRequest makes exactly one connection fall silent. A client cannot tell whether the site or the proxy is the cause.
func ignoreRequest(ignored int) rule {
	return func(_ *visitor, request int) int {
		if request == ignored {
			return noResponse
		}
		return http.StatusOK
	}
}
