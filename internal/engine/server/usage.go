package server

import (
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// usageView is an entry of /v1/usage, which the client reads as two types.
type usageView struct {
	client.Usage
	Pacing []client.PacedTarget `json:"pacing,omitempty"`
}

func usageViewOf(key string, t usage.Totals) client.Usage {
	return client.Usage{
		Key: key, Connections: t.Connections, BytesUp: t.BytesUp, BytesDown: t.BytesDown,
		Failures: t.Failures, Bans: t.Bans, Results: client.UsageResults(t.Results), Refused: t.Refused,
	}
}

const byTime usage.By = "time"

type usageQuery struct {
	by     usage.By
	window time.Duration
	// proxy limits the query to one proxy. It cannot be combined with target.
	proxy string
	// target limits the query to one host. It cannot be combined with proxy.
	target string
	// ranged says that the query is for the long-term usage, which comes from the archive.
	ranged bool
	// since is the start of the queried period, or zero for no bound.
	since time.Time
	// until is the end of the queried period, or zero for no bound.
	until time.Time
	site  string
	// from is the key of the first row on the requested page of the usage report.
	from  string
	limit int
}

// page returns the part of the sorted keys that q asks for, and the token for the rest.
func (q *usageQuery) page(keys []string) (_ []string, next string) {
	first, _ := slices.BinarySearch(keys, q.from)
	if keys = keys[first:]; len(keys) > q.limit {
		return keys[:q.limit], continueAfter(keys[q.limit])
	}
	return keys, ""
}

func (s *trafficRoutes) listUsage(x *exchange, r *http.Request) {
	q, failure := parseUsage(r.URL.RawQuery)
	if failure != nil {
		x.fail(failure)
		return
	}
	if q.ranged {
		s.listUsageRange(x, r, q)
		return
	}

	var sums map[string]usage.Totals
	switch {
	case q.target != "":
		sums = s.o.Usage.TargetHistory(x.principal.observed(), q.target, q.window)
	case q.by == byTime:
		sums = s.o.Usage.History(x.principal.observed(), q.proxy, q.window)
	default:
		sums = s.o.Usage.Sum(q.by, x.principal.observed(), q.window)
	}

	var paced pacedSites
	if q.by == usage.ByTarget {
		paced = s.pacedSitesOf(&x.principal)
		paced.addTargets(sums)
	}

	keys, next := q.page(slices.Sorted(maps.Keys(sums)))
	s.lists.write(x, r, "usage", len(keys), func(i int) any {
		return &usageView{usageViewOf(keys[i], sums[keys[i]]), paced.views(keys[i])}
	}, next)
}

func parseUsage(raw string) (q usageQuery, failure *apiError) {
	params, failure := parameters(raw, "", "by", "proxy", "target", "window",
		"since", "until", "site", "limit", "continue")
	if failure != nil {
		return q, failure
	}

	_, since := params["since"]
	_, until := params["until"]
	_, site := params["site"]
	q.ranged = since || until || site ||
		slices.Contains([]usage.By{usage.BySite, usage.ByGroup, usage.ByDay, usage.ByHour}, usage.By(params["by"]))
	if q.ranged {
		failure = q.parseRange(params)
	} else {
		failure = q.parseWindow(params)
	}

	if failure != nil {
		return q, failure
	}

	if token, given := params["continue"]; given {
		if q.from = position(token); q.from == "" {
			return q, badContinue()
		}
	}
	q.limit, failure = pageLimit(params)
	return q, failure
}

func (q *usageQuery) parseWindow(params map[string]string) *apiError {
	q.by, q.window = usage.ByProxy, time.Hour
	if by, given := params["by"]; given {
		if q.by = usage.By(by); !slices.Contains([]usage.By{usage.ByProxy, usage.ByPrincipal, usage.ByTarget, byTime},
			q.by) {
			return invalid("by must be proxy, principal, target, time, site, group, day or hour")
		}
	}

	if proxy, given := params["proxy"]; given {
		if _, ok := parseObjectKey(proxy); !ok || q.by != byTime {
			return invalid("proxy must be namespace/name, and needs by=time")
		}
		q.proxy = proxy
	}

	if host, given := params["target"]; given {
		if q.by != byTime || q.proxy != "" {
			return invalid("target needs by=time, and cannot be combined with proxy")
		}
		if failure := target("target", host); failure != nil {
			return failure
		}
		q.target = host
	}

	if window, given := params["window"]; given {
		var err error
		if q.window, err = time.ParseDuration(window); err != nil ||
			q.window < time.Second || q.window > usage.Retention {
			return invalid("window must be a duration between 1s and 24h, such as 15m")
		}
	}
	return nil
}

func (q *usageQuery) parseRange(params map[string]string) (failure *apiError) {
	for _, name := range []string{"window", "proxy", "target"} {
		if _, given := params[name]; given {
			return invalid("%s cannot be combined with since, until, site, by=site, by=group, by=day or by=hour", name)
		}
	}

	q.by = usage.BySite
	if by, given := params["by"]; given {
		if q.by = usage.By(by); !slices.Contains([]usage.By{
			usage.BySite, usage.ByGroup, usage.ByPrincipal, usage.ByDay, usage.ByHour,
		}, q.by) {
			return invalid("with since or until, by must be site, group, principal, day or hour")
		}
	}

	if host, given := params["site"]; given {
		if failure := target("site", host); failure != nil {
			return failure
		}
		q.site = host
	}

	if q.since, failure = timeParameter(params, "since"); failure != nil {
		return failure
	}
	if q.until, failure = timeParameter(params, "until"); failure != nil {
		return failure
	}
	if _, given := params["until"]; given && !q.until.After(q.since) {
		return invalid("until must be later than since")
	}
	return nil
}

// timeParameter returns the zero time if the parameter is absent.
func timeParameter(params map[string]string, name string) (time.Time, *apiError) {
	text, given := params[name]
	t, err := time.Parse(time.RFC3339, text)
	if given && err != nil {
		return t, invalid("%s must be a time in RFC 3339, such as 2030-01-31T00:00:00Z", name)
	}
	return t.UTC(), nil
}
