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

func TestCountry_OutlastsFailuresAndIsDroppedIfItOrTheExitKeepsChanging(t *testing.T) {
	seen := func(exit, country string) Result {
		r := good(50 * time.Millisecond)
		r.Exit, r.Country = exit, country
		return r
	}
	german := seen("192.0.2.1", "de")
	for name, c := range map[string]struct {
		// The probes after the first, which is german, repeat these results.
		results     []Result
		want        string
		mostChanges int
	}{
		"probes fail":        {[]Result{bad(v1alpha1.ReasonTimeout)}, "de", 0},
		"the page has none":  {[]Result{seen("192.0.2.1", "")}, "de", 0},
		"the exit moves":     {[]Result{seen("192.0.2.2", "nl")}, "nl", 1},
		"the country flips":  {[]Result{seen("192.0.2.1", "nl"), german}, "", 3},
		"the exit is varied": {[]Result{seen("192.0.2.2", "de"), german}, "", 1},
	} {
		t.Run(name, func(t *testing.T) {
			underTest(t, func(*Options) {}, func(r *rig) {
				r.start()
				r.apply(proxy("a", func(p *fleet.Proxy) { p.Probe.ObserveExit = true }))
				probe := func(result Result) string {
					r.end(r.take(), result)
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
