package server

import (
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/usage"
)

type usageView struct {
	Key string `json:"key"`
	usage.Totals
}

type usageQuery struct {
	by     usage.By
	window time.Duration
	// from is the first key of the page.
	from  string
	limit int
}

func (s *Server) listUsage(x *exchange, r *http.Request) {
	q, failure := parseUsage(r.URL.RawQuery)
	if failure != nil {
		x.fail(failure)
		return
	}
	principal := x.principal.Name
	if x.principal.Observer {
		principal = ""
	}
	sums := s.o.Usage.Sum(q.by, principal, q.window)
	keys, next := slices.Sorted(maps.Keys(sums)), ""
	first, _ := slices.BinarySearch(keys, q.from)
	if keys = keys[first:]; len(keys) > q.limit {
		keys, next = keys[:q.limit], continueAfter(keys[q.limit])
	}
	s.writeList(x, r, "usage", len(keys), func(i int) any { return &usageView{keys[i], sums[keys[i]]} }, next)
}

func parseUsage(raw string) (q usageQuery, failure *apiError) {
	params, failure := parameters(raw, "", "by", "window", "limit", "continue")
	if failure != nil {
		return q, failure
	}
	q.by, q.window = usage.ByProxy, time.Hour
	if by, given := params["by"]; given {
		if q.by = usage.By(by); q.by != usage.ByProxy && q.by != usage.ByPrincipal && q.by != usage.ByTarget {
			return q, invalid("by must be proxy, principal or target")
		}
	}
	if window, given := params["window"]; given {
		var err error
		if q.window, err = time.ParseDuration(window); err != nil || q.window < time.Second || q.window > usage.Retention {
			return q, invalid("window must be a duration between 1s and 24h, such as 15m")
		}
	}
	if token, given := params["continue"]; given {
		if q.from = position(token); q.from == "" {
			return q, badContinue()
		}
	}
	q.limit, failure = pageLimit(params)
	return q, failure
}
