package pushback_test

import (
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/test/flakyproxy"
)

func shopWith(change func(*site.Spec)) *site.Spec {
	spec := &site.Spec{Namespace: "ns", Name: "shop", Hosts: []string{mainHost}}
	change(spec)
	return spec
}

func withControlPath(spec *site.Spec) { spec.ControlPath = "/health" }

// The auditor judges these crawls, as it does all others. The test itself checks only that the
// clients get their data.
func TestPromises(t *testing.T) {
	for name, prepare := range map[string]func(s *setup) (lost int){
		"a slow batch of a cursor is not skipped": func(s *setup) int {
			s.clients, s.pages = 1, 10
			s.personalize = cursorInQuery
			s.delay = slowEvery(4)
			return 0
		},
		"nor is one of a cursor in a session": func(s *setup) int {
			s.clients, s.pages = 1, 10
			s.personalize = cursorInSession
			s.delay = slowEvery(4)
			return 0
		},
		"a slow link that works once gives its page": func(s *setup) int {
			s.clients, s.pages = 1, 10
			s.model = worksOnce(status(http.StatusGone), s.model)
			s.delay = slowEvery(4)
			return 0
		},
		"a cookie does not make a cursor a control": func(s *setup) int {
			s.personalize = together(cursorInQuery, trackingCookie)
			return 0
		},
		"nor does it with a controlPath": func(s *setup) int {
			s.personalize = together(cursorInQuery, trackingCookie)
			s.site = shopWith(withControlPath)
			return 0
		},
		"a 403 elsewhere takes no batch": func(s *setup) int {
			s.clients, s.pages = 1, 30
			s.personalize = func(client int, req *message.Request) {
				switch req.Path {
				case "/page/1": // a crawl's only URL would be no control anyway
					req.Path = "/start?q=a"
				case "/page/20":
				default:
					cursorInQuery(client, req)
				}
			}
			s.model = pages(func(int) bool { return true }, status(http.StatusForbidden))
			return 1
		},
		"a page check uses the controlPath": func(s *setup) int {
			s.clients, s.pages = 1, 100
			s.site = shopWith(withControlPath)
			s.model = pages(func(page int) bool { return page >= 20 }, toHomePage)
			s.flaky = steadyExits()
			return 80
		},
		"no control fetches the page of an account from another address": func(s *setup) int {
			s.sessions = true
			s.personalize = together(ownAccount, func(client int, req *message.Request) {
				if client%2 == 0 {
					keyInField(client, req)
				}
			})
			s.model = quota(15, status(http.StatusForbidden))
			s.newExit = time.Second
			return 0
		},
		"many sessions with cookies cause few checks": func(s *setup) int {
			s.clients, s.members, s.pages = 40, 40, 120
			s.sessions = true
			s.personalize = ownCookie
			return 0
		},
		"a HEAD and its GET take a turn each": func(s *setup) int {
			s.pages = 40
			s.robots = "User-agent: *\nCrawl-delay: 1\n"
			s.perGB = 1
			s.model = when(func(v *visit) bool { return v.address == member(1) }, status(http.StatusForbidden))
			return 0
		},
		"URLs that always fail get their stated tries": func(s *setup) int {
			s.site = shopWith(func(spec *site.Spec) { spec.MaxTries = 2 })
			s.model = pages(func(page int) bool { return page/10 == 4 }, status(http.StatusInternalServerError))
			return 10
		},
		"a banned exit uses up none of the stated tries": func(s *setup) int {
			s.site = shopWith(func(spec *site.Spec) { spec.MaxTries = 2 })
			s.model = quota(30, status(http.StatusForbidden))
			s.newExit = time.Second
			return 0
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *setup) check {
				s.model = always(nil)
				lost := prepare(s)
				return func(r *result) error {
					if r.skippedBatches > 0 {
						return fmt.Errorf("%d batches were skipped", r.skippedBatches)
					}
					if r.delivered != r.pages-lost {
						return errors.New("pages were lost")
					}
					return nil
				}
			})
		})
	}
}

// steadyExits returns exits that never fail and all have the same speed. Unlike the exits of other
// worlds, they carry the content of pages.
func steadyExits() *flakyExits {
	return &flakyExits{Name: "steady", RoundTripMillis: flakyproxy.LogNormal{Median: 20}}
}
