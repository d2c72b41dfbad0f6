package main

import (
	"fmt"
	"net/http"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// arrivals is a section of the site that blocks nothing, and records when each request arrived. The
// name of a page is the principal that requests it.
type arrivals struct {
	mu  sync.Mutex
	all []arrival
}

type arrival struct {
	at        time.Time
	principal string
}

func (a *arrivals) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.all = append(a.all, arrival{time.Now(), r.PathValue("principal")})
	fmt.Fprint(w, harness.ExitOf(r))
}

// period has the requests between two times, in order.
type period struct {
	from, to time.Time
	all      []arrival
}

func (a *arrivals) between(from, to time.Time) period {
	a.mu.Lock()
	defer a.mu.Unlock()
	return period{from, to, slices.DeleteFunc(slices.Clone(a.all), func(one arrival) bool { return one.at.Before(from) || one.at.After(to) })}
}

// before counts the requests before t.
func (p period) before(t time.Time) int {
	return sort.Search(len(p.all), func(i int) bool { return !p.all[i].at.Before(t) })
}

// highestRate returns the most requests a second in any window of that length.
func (p period) highestRate(window time.Duration) float64 {
	most := 0
	for i, first := range p.all {
		most = max(most, p.before(first.at.Add(window))-i)
	}
	return float64(most) / window.Seconds()
}

// lowestRate returns the fewest requests a second in any window of that length. The window with the
// fewest starts at the beginning of the period or just after a request.
func (p period) lowestRate(window time.Duration) float64 {
	fewest := p.before(p.from.Add(window))
	for i, previous := range p.all {
		if end := previous.at.Add(window); end.Before(p.to) {
			fewest = min(fewest, p.before(end)-i-1)
		}
	}
	return float64(fewest) / window.Seconds()
}

func (p period) percentOf(principal string) float64 {
	own := 0
	for _, one := range p.all {
		if one.principal == principal {
			own++
		}
	}
	return 100 * float64(own) / float64(len(p.all))
}
