package pushback_test

import (
	"cmp"
	"fmt"
	"net/http"
	"testing"
	"time"
)

func TestASortedListGetsPastASiteThatDies(t *testing.T) {
	const firstOfB, firstDead, firstOfC = 200, 240, 500
	for name, r := range map[string]*rejection{"502": status(502), "503": status(503), "no connection": refused} {
		t.Run(name, func(t *testing.T) {
			s := newSetup(0)
			onListOf(10)(s)
			s.pages = 1000
			s.url = func(page int) (string, string) {
				host := "a.test"
				if page >= firstOfC {
					host = "c.test"
				} else if page >= firstOfB {
					host = mainHost
				}
				return host, fmt.Sprint("/page/", page)
			}

			var died, reachedC time.Time
			s.model = anOutage.explains(when(func(v *visit) bool {
				if v.host == "c.test" {
					reachedC = cmp.Or(reachedC, v.now)
				} else if v.page() >= firstDead {
					died = cmp.Or(died, v.now)
				}
				return v.host == mainHost && !died.IsZero()
			}, r))

			got := crawlWithGateway(t, *s)
			t.Log(got, reachedC.Sub(died))
			if reachedC.IsZero() || reachedC.Sub(died) > defaultWait+10*time.Second {
				t.Error("want the next site's pages within one wait and ten seconds")
			}
			if want := s.pages - (firstOfC - firstDead) - s.clients; got.delivered < want {
				t.Errorf("want at least %d pages", want)
			}
		})
	}
}

func TestAnOutageHoldsTheCrawlOfOneSiteThatUsesOtherHosts(t *testing.T) {
	for name, c := range map[string]struct {
		lasts       time.Duration
		isElsewhere func(page int) bool
	}{
		"a login":             {30 * time.Minute, func(page int) bool { return page < 5 }},
		"images of its pages": {7 * time.Minute, func(page int) bool { return page%4 > 0 && page < 100 }},
	} {
		t.Run(name, func(t *testing.T) {
			m := maintenance{lasts: c.lasts, rejection: status(http.StatusBadGateway)}
			crawlThrough(t, m, func(s *setup) {
				onListOf(4)(s)
				s.url = func(page int) (string, string) {
					if c.isElsewhere(page) {
						return "other.test", fmt.Sprint("/page/", page)
					}
					return mainHost, fmt.Sprint("/page/", page)
				}
			})
		})
	}
}
