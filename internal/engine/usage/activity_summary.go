package usage

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
)

// ByExit groups an Activity by proxy.
const ByExit By = "exit"

// reportDelay is how long a gateway collects traffic before it reports it.
const reportDelay = 500 * time.Millisecond

// ActivityQuery asks an Activity for a Summary.
type ActivityQuery struct {
	// By is BySite, ByExit or ByPrincipal.
	By By
	// Principal selects the traffic of one principal, or of all principals if it is empty.
	Principal string
	// Host selects the traffic to one host, or to all hosts if it is empty.
	Host  string
	Limit int
	// Waiting has the number of waiting requests for each row key. These keys are listed even if
	// none of their requests has ended.
	Waiting map[string]int
	// First has the keys of the rows to list first, ahead of the busiest rows.
	First []string
	// PerHour has the hourly price of each proxy group.
	PerHour map[string]money.Amount
}

// Summary is the result of an ActivityQuery: the traffic during the most recent period of length Window.
type Summary struct {
	Window time.Duration
	// Rows is sorted with the busiest row first.
	Rows []*ActivityRow
	// Omitted counts the rows beyond the query's limit. Total still includes their traffic.
	Omitted int
	Total   ActivityRow
}

// ActivityRow is the recent traffic of one site, exit or principal, which Key names.
type ActivityRow struct {
	Key string
	Recent
	// CostPerHour is the cost of the row's traffic extrapolated to an hour, plus a share of each
	// proxy group's hourly price in proportion to the row's requests.
	CostPerHour money.Amount
	// Groups lists the proxy groups that carried the traffic, with the busiest first.
	Groups []*GroupUse

	byGroup map[string]*GroupUse
	used    proxiesUsed
}

// OnlyProxy returns the proxy that has carried all of the row's traffic. It returns "" if several
// proxies have carried it, or if the rows are grouped by exit.
func (r *ActivityRow) OnlyProxy() string {
	if r.used.several {
		return ""
	}
	return r.used.first
}

// GroupUse is the part of a row's traffic that went through one proxy group. Tier is the highest
// tier among the proxies that were used.
type GroupUse struct {
	Group    string
	Tier     policy.Tier
	Rotating bool
	Requests int64
}

// Summary adds up the recent traffic that q selects. It takes time in proportion to the number of
// cells in the Activity, but does not block other calls meanwhile.
func (a *Activity) Summary(q ActivityQuery) Summary {
	tables, banned, window := a.selected(&q)
	busy := map[string]int64{}
	for _, host := range banned {
		busy[host] = 0
	}
	for key, waiting := range q.Waiting {
		busy[key] = int64(waiting)
	}
	ofGroup := map[string]int64{}
	for _, table := range tables {
		for i := range table {
			c := &table[i]
			if q.PerHour[c.group] > 0 {
				ofGroup[c.group] = plus(ofGroup[c.group], c.Connections)
			}
			if key, selected := q.keyOf(c); selected {
				busy[key] = plus(busy[key], max(c.Connections, c.Results.Tries))
			}
		}
	}

	s := Summary{Window: window, Omitted: max(0, len(busy)-q.Limit)}
	listed := map[string]*ActivityRow{}
	for _, key := range q.First {
		busy[key] = math.MaxInt64
	}
	for _, key := range busiest(busy, q.Limit) {
		listed[key] = &ActivityRow{Key: key}
		s.Rows = append(s.Rows, listed[key])
	}
	for _, table := range tables {
		for i := range table {
			if key, selected := q.keyOf(&table[i]); selected {
				s.Total.count(&table[i])
				if row := listed[key]; row != nil {
					row.count(&table[i])
				}
			}
		}
	}
	s.Total.settle(window, q.PerHour, ofGroup)
	for _, row := range s.Rows {
		row.settle(window, q.PerHour, ofGroup)
	}
	return s
}

// selected returns the traffic counters (cells) of all principals, the hosts that q must list
// because of a recent ban, and the length of time that the counters cover.
func (a *Activity) selected(q *ActivityQuery) (tables [][]cell, banned []string, window time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()

	now := a.clock.Now()
	current := a.advanceLocked(now)
	for _, s := range a.steps {
		table := s.sites.all
		if q.By == ByExit {
			table = s.exits.all
		}
		if s == current {
			table = slices.Clone(table)
		}

		tables = append(tables, table)
		for principal, first := range s.first {
			if q.Principal == "" || principal == q.Principal {
				window = max(window, now.Sub(first)+reportDelay)
			}
		}
	}

	for principal, hosts := range a.banned {
		for host := range hosts {
			if q.By == BySite && q.selects(principal, host) {
				banned = append(banned, host)
			}
		}
	}
	return tables, banned, max(window, time.Second)
}

func (q *ActivityQuery) selects(principal, host string) bool {
	return (q.Principal == "" || principal == q.Principal) && (q.Host == "" || host == q.Host)
}

func (q *ActivityQuery) keyOf(c *cell) (key string, selected bool) {
	switch q.By {
	case ByExit:
		key = c.proxy
	case ByPrincipal:
		key = c.principal
	default:
		key = c.host
	}
	return key, q.selects(c.principal, c.host)
}

// busiest returns up to limit keys of counts, sorted by descending count and then by name.
func busiest(counts map[string]int64, limit int) []string {
	type entry struct {
		key   string
		count int64
	}

	entries := make([]entry, 0, len(counts))
	for key, count := range counts {
		entries = append(entries, entry{key, count})
	}
	slices.SortFunc(entries, func(a, b entry) int {
		return cmp.Or(cmp.Compare(b.count, a.count), cmp.Compare(a.key, b.key))
	})

	keys := make([]string, min(limit, len(entries)))
	for i := range keys {
		keys[i] = entries[i].key
	}
	return keys
}

func (r *ActivityRow) count(c *cell) {
	r.add(&c.Recent)
	r.used.add(c.used)
	if c.group == "" {
		return
	}

	use := r.byGroup[c.group]
	if use == nil {
		if r.byGroup == nil {
			r.byGroup = map[string]*GroupUse{}
		}
		use = &GroupUse{Group: c.group}
		r.byGroup[c.group] = use
	}

	use.Tier = max(use.Tier, c.tier)
	use.Rotating = use.Rotating || c.rotating
	use.Requests = plus(use.Requests, c.Connections)
}

// settle fills in the row's Groups and CostPerHour once its traffic has been counted. For each group
// with an hourly price, ofGroup has the number of requests that all principals sent through it.
func (r *ActivityRow) settle(window time.Duration, perHour map[string]money.Amount, ofGroup map[string]int64) {
	r.Groups = slices.SortedFunc(maps.Values(r.byGroup), func(a, b *GroupUse) int {
		return cmp.Or(cmp.Compare(b.Requests, a.Requests), cmp.Compare(a.Group, b.Group))
	})
	r.CostPerHour = new(money.Till).Share(r.TrafficCost, time.Hour.Milliseconds(), window.Milliseconds())

	for _, use := range r.Groups {
		if all := ofGroup[use.Group]; all > 0 {
			r.CostPerHour = r.CostPerHour.Plus(new(money.Till).Share(perHour[use.Group], use.Requests, all))
		}
	}
}

// PerHour returns the hourly price of each proxy group that has such a price. The caller must not
// change the map.
func (a *Archive) PerHour() map[string]money.Amount {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.meter.rates
}
