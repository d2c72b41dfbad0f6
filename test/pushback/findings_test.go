package pushback_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestTheOperatorLearnsWhatTheSiteDoes(t *testing.T) {
	for want, m := range map[string]func() model{
		"limits":    func() model { return bucket(3, 10, status(503)) },
		"bans":      func() model { return quota(40, status(403)) },
		"firewalls": func() model { return quota(40, refused) },
		"forbids":   func() model { return pages(oneInTen, status(403)) },
		"errs":      func() model { return pages(oneInTen, status(500)) },
		"recovered": func() model { return outage(20*time.Second, refused) },
		// The outage must outlast the hour for which the gateway holds the crawl.
		"down": func() model { return outage(2*time.Hour, status(502)) },
	} {
		t.Run(want, func(t *testing.T) {
			simulate(t, func(s *setup) check {
				s.pages = 300
				s.model = m()
				return says(want)
			})
		})
	}
}

func TestAServerErrorCountsAsBlockedOnlyIfItIsALimit(t *testing.T) {
	for name, c := range map[string]struct {
		model   func() model
		blocked bool
	}{
		"a limit":      {func() model { return bucket(3, 10, status(503)) }, true},
		"broken pages": {func() model { return pages(oneInTen, status(503)) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *setup) check {
				s.pages = 300
				s.model = c.model()
				return func(r *result) error {
					if r.rejected == 0 || r.blockedTries > 0 != c.blocked {
						return fmt.Errorf("%d tries count as blocked", r.blockedTries)
					}
					return nil
				}
			})
		})
	}
}

func TestAnOutageIsNamedAlthoughNoRequestWaits(t *testing.T) {
	simulate(t, func(s *setup) check {
		s.parameters = ",wait=3"
		s.afterwards = 20 * time.Second
		s.model = outage(time.Hour, status(503))
		return says("down")
	})
}

func TestAnOutageAtTheStartTeachesNoRate(t *testing.T) {
	simulate(t, func(s *setup) check {
		began := time.Time{}
		s.model = when(func(v *visit) bool {
			began = cmp.Or(began, v.now)
			return v.now.Sub(began) < 5*time.Second
		}, status(503))
		return says()
	})
}

func says(want ...string) check {
	return func(r *result) error {
		// The last exit may not have been diagnosed yet.
		if settled := slices.DeleteFunc(r.findings, func(f string) bool { return f == "failing" }); !slices.Equal(settled, want) {
			return fmt.Errorf("want the findings %v", want)
		}
		return nil
	}
}

func TestAFindingIsCertainOnlyWithItsEvidence(t *testing.T) {
	for name, c := range map[string]struct {
		model func() model
		words string
		// isCertain says that the user reads the words without a hedge at least once.
		isCertain bool
	}{
		"a limit":           {func() model { return bucket(3, 10, status(429)) }, "limits the rate", true},
		"a single outage":   {func() model { return outage(18*time.Second, status(429)) }, "limits the rate", false},
		"an overload":       {func() model { return overload(40*time.Second, status(503)) }, "limits the rate", false},
		"a firewall":        {func() model { return quota(40, refused) }, "firewall", true},
		"one silent exit":   {func() model { return among(1, quota(10, dropped)) }, "firewall", false},
		"forbidden URLs":    {func() model { return pages(oneInTen, status(403)) }, "forbids some URLs", true},
		"a server is down":  {func() model { return outage(time.Hour, status(502)) }, "been down", true},
		"a quota with 503s": {func() model { return perKey(address, 30, time.Minute, status(503), false) }, "been down", false},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *setup) check {
				s.pages = 300
				// Only a rate that has settled distinguishes a limit from chance.
				if c.words == "limits the rate" && c.isCertain {
					s.pages = 900
				}
				s.crawlTime = 5 * time.Minute
				s.watched = true
				s.afterwards = 20 * time.Second
				s.model = c.model()
				return func(r *result) error {
					isCertain := func(told statement) bool {
						return strings.Contains(told.text, c.words) && !hedge.MatchString(told.text)
					}
					if slices.ContainsFunc(r.told, isCertain) != c.isCertain {
						return fmt.Errorf("the user was told %q", r.told)
					}
					return nil
				}
			})
		})
	}
}

func TestADistantEndIsNoLongerToldOncePagesHaveReturned(t *testing.T) {
	s := newSetup(0)
	listOf(s, 20)
	s.clients = 1
	s.pages = 55
	s.watched = true
	s.nextRequest = func(_ int, last time.Duration) time.Duration { return last + time.Second }
	s.model = outage(2*time.Minute, status(429).with("Retry-After", "50400"))
	r := crawlWithGateway(t, *s)

	isAboutLimit := func(told statement) bool { return strings.Contains(told.text, "limits the rate") }
	told := slices.DeleteFunc(r.told, func(told statement) bool { return !isAboutLimit(told) })
	if len(told) == 0 || !strings.Contains(told[0].text, "ends in 14 h") || strings.Contains(told[len(told)-1].text, "ends in") {
		t.Errorf("%v: the user was told %q, want the end only until pages have returned", r, told)
	}
}
