package pushback_test

import (
	"cmp"
	"fmt"
	"slices"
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
		"down":      func() model { return outage(time.Hour, status(502)) },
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
