package pushback_test

import (
	"cmp"
	"errors"
	"fmt"
	"testing"
	"time"
)

func TestACrawlDelayHoldsAcrossGatewaysAlsoWhileExitsAreBanned(t *testing.T) {
	simulate(t, func(s *setup) check {
		s.robots = "User-agent: *\nCrawl-delay: 2\nDisallow: /page/*7$\n"
		s.gateways = 2
		s.pages = 100
		patient(s)

		var last time.Time
		closest, disallowed := time.Hour, 0
		s.model = either(func(v *visit) *rejection {
			closest = min(closest, v.now.Sub(last))
			last = v.now
			if oneInTen(v.page()) {
				disallowed++
			}
			return nil
		}, quota(15, challenge))

		return func(r *result) error {
			const rounding = time.Millisecond // The operator's messages have times in milliseconds.
			if closest < 2*time.Second-rounding || disallowed > 0 || r.delivered != 90 {
				return fmt.Errorf("two requests were %v apart, and %d were disallowed", closest, disallowed)
			}
			return nil
		}
	})
}

// everyTenthDisallowed is a robots.txt that disallows the pages of oneInTen.
const everyTenthDisallowed = "User-agent: *\nDisallow: /page/*7$\n"

func TestAForbiddenRobotsFileLosesNoPageAndBuysNothing(t *testing.T) {
	for name, c := range map[string]struct{ file, frontPage *rejection }{
		"the front page is forbidden too": {status(403), status(403)},
		"the front page is cached":        {status(403), status(200).with("Age", "60").with("X-Cache", "HIT")},
		"with Retry-After, as in Varnish": {status(403).with("Retry-After", "0"), status(403).with("Retry-After", "0")},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *setup) check {
				s.robots = everyTenthDisallowed
				s.robotsModel = always(c.file)
				s.model = func(v *visit) *rejection { return map[string]*rejection{"/": c.frontPage}[v.path()] }
				return func(r *result) error {
					if r.delivered < r.pages || len(r.purchases) > 0 || r.took > time.Minute {
						return errors.New("want every page within a minute, and no new exit")
					}
					return nil
				}
			})
		})
	}
}

func TestABanThatHidesTheRobotsFileLetsOnlyOneRequestPastTheRules(t *testing.T) {
	simulate(t, func(s *setup) check {
		s.robots = "User-agent: *\nDisallow: /\n"
		patient(s)

		var first time.Time
		ban := func(v *visit) *rejection {
			first = cmp.Or(first, v.now)
			if v.now.Sub(first) < 10*time.Second {
				return status(403)
			}
			return nil
		}

		read, late := false, 0
		s.robotsModel = func(v *visit) *rejection {
			read = read || ban(v) == nil
			return ban(v)
		}

		s.model = func(v *visit) *rejection {
			if read && v.page() >= 0 {
				late++
			}
			return ban(v)
		}

		return func(r *result) error {
			if !read || late > 0 || r.delivered > 1 {
				return fmt.Errorf("the rules were read: %v, and %d pages were asked for afterwards", read, late)
			}
			return nil
		}
	})
}

func TestABriefFailureOfTheRobotsFileLosesNoPage(t *testing.T) {
	for name, c := range map[string]struct {
		outage    time.Duration
		wholeSite bool
	}{
		"the file fails during one fetch": {4 * time.Second, false},
		"the whole site fails for longer": {15 * time.Second, true},
		"the file fails for longer":       {15 * time.Second, false},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *setup) check {
				s.robots = everyTenthDisallowed
				var first time.Time
				s.robotsModel = func(v *visit) *rejection {
					first = cmp.Or(first, v.now)
					if v.now.Sub(first) < c.outage {
						return status(503)
					}
					return nil
				}

				s.model = always(nil)
				if c.wholeSite {
					s.model = s.robotsModel
				}

				return func(r *result) error {
					if r.delivered != 180 || r.failures["403 robots_disallowed"] != 20 || r.slowest > 3*c.outage {
						return fmt.Errorf("the failures are %v, and the slowest page took %v", r.failures, r.slowest)
					}
					return nil
				}
			})
		})
	}
}

func TestALastingFailureOfTheRobotsFileGetsAResponseThatCrawlersRetry(t *testing.T) {
	for name, c := range map[string]struct {
		file, pages *rejection
		// The whole crawl has three requests for each client. Its time must be between least and most.
		least, most time.Duration
	}{
		"requests wait for a host that responds": {file: status(500), least: 90 * time.Second, most: 2 * time.Minute},
		"but not for one that never has":         {file: refused, pages: refused, most: 10 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *setup) check {
				s.robots = everyTenthDisallowed
				s.robotsModel = always(c.file)
				s.model = always(c.pages)
				s.pages = 3 * s.clients

				return func(r *result) error {
					if r.failures["503 robots_unavailable"] != r.pages || r.took < c.least || r.took > c.most || len(r.purchases) > 0 {
						return fmt.Errorf("the failures are %v", r.failures)
					}
					return nil
				}
			})
		})
	}
}
