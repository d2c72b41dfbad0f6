package pushback_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

func TestAnOutageOfAllProxiesCostsOnlyItsOwnTime(t *testing.T) {
	stories := []struct {
		proxyOutage
		members int
	}{
		{proxyOutage{kind: networkUnreachable, lasts: 3 * time.Second, hasDeadEntry: true}, 1},
		{proxyOutage{kind: networkUnreachable, lasts: 3 * time.Second, hasDeadEntry: true}, 5},
		{proxyOutage{kind: networkUnreachable, lasts: 30 * time.Second}, 10},
		{proxyOutage{kind: packetsVanish, lasts: 30 * time.Second}, 4},
		{proxyOutage{kind: packetsVanish, lasts: 70 * time.Second}, 10},
		{proxyOutage{kind: offAllowList, lasts: 25 * time.Second}, 10},
		{proxyOutage{kind: captivePortal, lasts: 25 * time.Second}, 1},
	}
	for _, story := range stories {
		story.begins = 4 * time.Second
		t.Run(fmt.Sprintf("%v with %d proxies", story.kind, story.members), func(t *testing.T) {
			simulate(t, func(s *setup) check {
				*s = *newOutageCrawl(s.seed, story.proxyOutage)
				s.members = story.members

				return func(r *result) error {
					if r.slowest > story.lasts+resumeTime || len(r.findings) > 0 {
						return fmt.Errorf("the slowest page took %v; want at most %v beyond the outage, and no finding", r.slowest, resumeTime)
					}
					return bounds{}.check(r)
				}
			})
		})
	}
}

// The requests for the forbidden destination are mixed with those for a site that works.
func TestADestinationThatTheProxiesForbidFailsAtOnce(t *testing.T) {
	for _, forbiddenAddress := range []string{"www." + mainHost + ":80", mainHost + ":8443"} {
		t.Run(forbiddenAddress, func(t *testing.T) {
			simulate(t, func(s *setup) check {
				*s = *newOutageCrawl(s.seed, proxyOutage{kind: offAllowList, lasts: time.Hour, only: forbiddenAddress})

				s.personalize = func(_ int, req *message.Request) {
					if strings.HasSuffix(req.Path, "9") {
						req.Address = forbiddenAddress
						req.Host, _, _ = strings.Cut(forbiddenAddress, ":")
					}
				}

				return func(r *result) error {
					if r.slowest > 3*time.Second {
						return fmt.Errorf("the slowest request took %v", r.slowest)
					}
					return bounds{lost: s.pages / 10}.check(r)
				}
			})
		})
	}
}
