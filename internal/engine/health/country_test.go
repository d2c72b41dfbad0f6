package health

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

func pageOf(exit, country string) Result {
	r := good(50 * time.Millisecond)
	r.Exit, r.Country = exit, country
	return r
}

func TestCountry_CountsOnceAnotherConnectionShowsTheSameAddress(t *testing.T) {
	german, american := pageOf("192.0.2.1", "de"), pageOf("192.0.2.2", "us")
	moved, ipv6 := pageOf("192.0.2.3", "de"), pageOf("2001:db8::1", "de")
	failed, limited := bad(v1alpha1.ReasonTimeout), bad(v1alpha1.ReasonUnexpectedStatus)
	limited.unexpectedStatus = http.StatusTooManyRequests
	checked := func(r Result) []Result { return []Result{r, r, r, r} }
	unconfirmed := func(r Result) []Result { return []Result{r, failed, failed, failed} }

	for name, c := range map[string]struct {
		// rounds has the results of the connections that each regular probe must make.
		rounds   [][]Result
		restarts bool
		want     string
	}{
		"a fixed exit":       {rounds: [][]Result{checked(german), {german}}, want: "de"},
		"one failure":        {rounds: [][]Result{{german, failed, german, german}}, want: "de"},
		"IPv4 and IPv6":      {rounds: [][]Result{{german, ipv6, german, ipv6}}, want: "de"},
		"it rotates":         {rounds: [][]Result{{german, american}, {german}, {german}}},
		"it rotates at last": {rounds: [][]Result{{german, german, german, american}}},
		"no confirmation":    {rounds: [][]Result{unconfirmed(german)}},
		"a later one":        {rounds: [][]Result{unconfirmed(german), {german}}, want: "de"},
		"a rate limit":       {rounds: [][]Result{{german, limited}}},
		"no country":         {rounds: [][]Result{{pageOf("192.0.2.1", "")}}},
		"a new address":      {rounds: [][]Result{checked(german), checked(moved), {moved}}, want: "de"},
		"each family once": {
			rounds: [][]Result{checked(german), checked(ipv6), {german}, {ipv6}, {german}}, want: "de",
		},
		"a timer runs out during the check": {rounds: [][]Result{{german, moved}, checked(moved), {moved}}, want: "de"},
		"the second check is rejected": {
			rounds: [][]Result{{german, moved}, {moved, limited}, checked(moved)}, want: "de",
		},
		"it rotates within a country": {rounds: [][]Result{{german, moved}, {german, moved}, {german}, {german}}},
		"it begins to rotate":         {rounds: [][]Result{checked(german), {moved, german}}},
		"an unconfirmed address":      {rounds: [][]Result{checked(german), unconfirmed(moved)}, want: "de"},
		"an unconfirmed move":         {rounds: [][]Result{checked(german), unconfirmed(american)}},
		"a stored verdict":            {rounds: [][]Result{{german}}, restarts: true, want: "de"},
	} {
		t.Run(name, func(t *testing.T) {
			underTest(t, nil, func(r *rig) {
				r.apply(proxy("a", func(p *fleet.Proxy) {
					p.Probe.ObserveExit = true
					if c.restarts {
						reported(fleet.Healthy)(p)
						p.Reported.Exit, p.Reported.Country = german.Exit, german.Country
					}
				}))
				r.start()

				for _, round := range c.rounds {
					for len(r.pending) == 0 {
						r.pass(time.Second)
					}
					for _, result := range round {
						r.end(r.take(), result)
					}
					r.idle()
				}
				if got := r.store.Get(keyOf("a")).ObservedCountry(); got != c.want || r.health("a") != fleet.Healthy {
					t.Errorf("the proxy is %s with the country %q, want Healthy and %q",
						healthName(r.health("a")), got, c.want)
				}
			})
		})
	}
}

func TestCountry_OutlastsFailuresAndIsDroppedIfItKeepsChanging(t *testing.T) {
	german := pageOf("192.0.2.1", "de")
	for name, c := range map[string]struct {
		// The probes after the first, which is german, repeat these results.
		results     []Result
		want        string
		mostChanges int
	}{
		"probes fail":         {[]Result{bad(v1alpha1.ReasonTimeout)}, "de", 0},
		"the page has none":   {[]Result{pageOf("192.0.2.1", "")}, "de", 0},
		"the exit moves":      {[]Result{pageOf("192.0.2.2", "nl")}, "nl", 1},
		"the country flips":   {[]Result{pageOf("192.0.2.1", "nl"), german}, "", 3},
		"the exit is varied":  {[]Result{pageOf("192.0.2.2", "de"), german}, "de", 0},
		"new exits have none": {[]Result{pageOf("192.0.2.2", ""), pageOf("192.0.2.3", "")}, "", 1},
	} {
		t.Run(name, func(t *testing.T) {
			underTest(t, func(*Options) {}, func(r *rig) {
				r.start()
				r.apply(proxy("a", func(p *fleet.Proxy) { p.Probe.ObserveExit = true }))
				probe := func(result Result) string {
					r.end(r.take(), result)
					for len(r.pending) > 0 { // These probes confirm a new address.
						r.end(r.take(), result)
					}
					r.pass(12 * time.Second)
					if !result.OK {
						r.pass(maxBackoff * 12 * time.Second)
					}
					return r.store.Get(keyOf("a")).ObservedCountry()
				}

				country, changes := probe(german), 0
				for i := range 12 {
					if next := probe(c.results[i%len(c.results)]); next != country {
						country = next
						changes++
					}
				}
				if country != c.want || changes > c.mostChanges {
					t.Errorf("the country is %q after %d changes, want %q after at most %d",
						country, changes, c.want, c.mostChanges)
				}
			})
		})
	}
}

// observing makes a proxy observe its exit at an endpoint that responds to the probe itself.
func observing(endpoint fleet.Endpoint) func(*fleet.Proxy) {
	return func(p *fleet.Proxy) {
		p.Endpoint = endpoint
		p.Probe = v1alpha1.Probe{
			URL: "http://probe.test/", ObserveExit: true,
			Interval: time.Millisecond, Timeout: enough, SuccessThreshold: 1, FailureThreshold: 3,
		}
	}
}

func TestObservedCountry_FollowsAnExitOverRealConnections(t *testing.T) {
	const connections = 60
	trace := func(host int, country string) string { return fmt.Sprintf("ip=192.0.2.%d\nloc=%s\n", host, country) }
	// A sticky address lasts for a probe, its three confirmations and one more probe.
	sticky := func(connection int) int { return 1 + connection/5 }

	for name, c := range map[string]struct {
		page func(connection int) string
		// want lists the countries that the proxy has in turn, beginning before its first probe.
		want []string
	}{
		"a timer": {func(n int) string { return trace(sticky(n), "DE") }, []string{"", "de"}},
		"IPv4 and IPv6": {
			func(n int) string { return []string{trace(1, "DE"), "ip=2001:db8::1\nloc=DE\n"}[n%2] },
			[]string{"", "de"},
		},
		"a timer, and then another country": {
			func(n int) string { return trace(sticky(n), []string{"DE", "NL"}[min(n/30, 1)]) },
			[]string{"", "de", "nl"},
		},
		"a timer with changing countries": {
			func(n int) string { return trace(sticky(n), []string{"DE", "NL"}[n/5%2]) },
			[]string{"", "de", "nl", "de", ""},
		},
		"a timer that runs out during the first check": {
			func(n int) string { return trace(sticky(n+4), "DE") }, []string{"", "de"},
		},
		"a rotating endpoint":              {func(n int) string { return trace(1+n, "DE") }, []string{""}},
		"a rotation between two addresses": {func(n int) string { return trace(1+n%2, "DE") }, []string{""}},
		"a timer, and then a rotation": {
			func(n int) string { return trace(max(sticky(n), n/30*n), "DE") }, []string{"", "de", ""},
		},
	} {
		t.Run(name, func(t *testing.T) {
			store := fleet.NewStore()
			e, err := New(Options{Store: store, Prober: NewProber(ProberOptions{}), Tick: time.Millisecond})
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()

			var mu sync.Mutex
			var countries []string
			store.Apply(proxy("a", observing(serve(t, func(conn net.Conn) {
				mu.Lock()
				n := len(countries)
				countries = append(countries, store.Get(keyOf("a")).ObservedCountry())
				mu.Unlock()

				if n == connections {
					cancel()
				}
				says("HTTP/1.1 200 OK\r\n\r\n" + c.page(n))(conn)
			}))))
			if err := e.Start(ctx); err != nil {
				t.Fatal(err)
			}

			mu.Lock()
			defer mu.Unlock()
			if got := slices.Compact(slices.Clone(countries[:connections])); !slices.Equal(got, c.want) {
				t.Errorf("the proxy has had the countries %q, want %q", got, c.want)
			}
		})
	}
}
