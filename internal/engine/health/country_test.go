package health

import (
	"regexp"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

var countryPages = map[string]string{
	"ip=192.0.2.1\r\nloc=DE\r\n":                          "de",
	`{"ip":"192.0.2.1","country":"Germany"}`:              "de",
	`{"ip":"192.0.2.1","country":"?","country_iso":"NL"}`: "nl",
	`{"ip":"192.0.2.1","countryCode":"UK"}`:               "gb",
	`{"ip":"192.0.2.1"}`:                                  "",
	`{"country":"DE"}`:                                    "",
	"ip=192.0.2.1\nloc=XX\n":                              "",
	"ip=192.0.2.1\nloc=T1\n":                              "",
	"ip=192.0.2.1\nloc=EU\n":                              "",
	"ip=192.0.2.1\nloc=\u017f\n":                          "",
	"ip=192.0.2.1\nloc=de,pool=other\n":                   "",
	`{"ip":"192.0.2.1","country":"<script>de"}`:           "",
}

func countryOf(page string) string {
	var got answer
	got.observe(&Target{ObserveCountry: true}, []byte(page))
	return got.country
}

func TestCountry_IsReadOnlyFromAPageThatNamesARealOneAndAnAddress(t *testing.T) {
	for page, want := range countryPages {
		if got := countryOf(page); got != want {
			t.Errorf("%q has the country %q, want %q", page, got, want)
		}
	}
}

func FuzzCountry(f *testing.F) {
	for page := range countryPages {
		f.Add(page)
	}
	code := regexp.MustCompile(`^([a-z]{2})?$`)
	f.Fuzz(func(t *testing.T, page string) {
		if got := countryOf(page); !code.MatchString(got) {
			t.Errorf("%q has the country %q", page, got)
		}
	})
}

func pageOf(exit, country string) Result {
	r := good(50 * time.Millisecond)
	r.Exit, r.Country = exit, country
	return r
}

func TestCountry_CountsOnceAnotherConnectionShowsTheSameAddress(t *testing.T) {
	german, american := pageOf("192.0.2.1", "de"), pageOf("192.0.2.2", "us")
	failed := bad(v1alpha1.ReasonTimeout)
	for name, c := range map[string]struct {
		// rounds has the results of the connections that each regular probe must make.
		rounds   [][]Result
		restarts bool
		want     string
	}{
		"a fixed exit":       {rounds: [][]Result{{german, german, german}, {german}}, want: "de"},
		"one failure":        {rounds: [][]Result{{german, failed, german}}, want: "de"},
		"IPv4 and IPv6":      {rounds: [][]Result{{german, pageOf("2001:db8::1", "de"), german}}, want: "de"},
		"it rotates":         {rounds: [][]Result{{german, american}, {german}, {german}}},
		"it rotates at last": {rounds: [][]Result{{german, german, american}}},
		"no confirmation":    {rounds: [][]Result{{german, failed, failed}}},
		"a later one":        {rounds: [][]Result{{german, failed, failed}, {german}}, want: "de"},
		"no country":         {rounds: [][]Result{{pageOf("192.0.2.1", "")}}},
		"a stored verdict":   {rounds: [][]Result{{german}}, restarts: true, want: "de"},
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

func TestCountry_OutlastsFailuresAndIsDroppedIfItOrTheExitKeepsChanging(t *testing.T) {
	german := pageOf("192.0.2.1", "de")
	for name, c := range map[string]struct {
		// The probes after the first, which is german, repeat these results.
		results     []Result
		want        string
		mostChanges int
	}{
		"probes fail":        {[]Result{bad(v1alpha1.ReasonTimeout)}, "de", 0},
		"the page has none":  {[]Result{pageOf("192.0.2.1", "")}, "de", 0},
		"the exit moves":     {[]Result{pageOf("192.0.2.2", "nl")}, "nl", 1},
		"the country flips":  {[]Result{pageOf("192.0.2.1", "nl"), german}, "", 3},
		"the exit is varied": {[]Result{pageOf("192.0.2.2", "de"), german}, "", 1},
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
