package logins

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

var (
	forbidden   = site.Sign{Outcome: site.Refused, Name: "403"}
	tooManyTill = site.Sign{Outcome: site.Limited, Name: "429", HasRetryAfter: true}
)

func at(seconds float64) time.Time {
	return time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).Add(time.Duration(seconds * float64(time.Second)))
}

func TestALoginMovesBetweenItsPhases(t *testing.T) {
	type step func(*Table)
	key := Key{ID: 1}
	served := func(seconds float64) step {
		return func(all *Table) { all.Served(key, at(seconds), nil, at(seconds)) }
	}
	refused := func(urls int, seconds float64) step {
		return func(all *Table) {
			for range urls {
				all.Rejected(Rejection{Key: key, Sign: forbidden, Sent: at(seconds), IsFirst: true}, at(seconds))
			}
		}
	}
	toldEnd := func(all *Table) {
		all.ToldEnd(Rejection{Key: key, Sign: tooManyTill, RetryAfter: time.Minute, Sent: at(1), IsFirst: true}, at(1))
	}

	for _, c := range []struct {
		name  string
		steps []step
		want  Phase
	}{
		{"a few URLs are refused", []step{served(0), refused(urlsToStop-1, 1)}, Free},
		{"many are", []step{served(0), refused(urlsToStop, 1)}, Stopped},
		{"the login has never worked", []step{refused(20, 1)}, Free},
		{"an end is stated", []step{toldEnd}, Stopped},
		{"the control is limited too", []step{toldEnd, func(all *Table) { all.Release(key, tooManyTill) }}, Free},
		{"an earlier request is served", []step{toldEnd, served(0.5)}, Stopped},
		{"a test is served", []step{toldEnd, served(61)}, Paced},
		{
			"fewer URLs stop a paced login",
			[]step{served(0), refused(urlsToStop, 1), served(100), refused(2, 101)}, Stopped,
		},
		{"the rate is forgotten", []step{toldEnd, served(61), served(400)}, Free},
		{"no test is served", []step{served(0), refused(urlsToStop, 1), refused(1, 80)}, Distrusted},
		{
			"refusals stop no distrusted login",
			[]step{served(0), refused(urlsToStop, 1), refused(1, 80), served(81), refused(20, 82)}, Distrusted,
		},
		{"the distrust ends", []step{served(0), refused(urlsToStop, 1), refused(1, 80), served(700)}, Free},
	} {
		var all Table
		for _, do := range c.steps {
			do(&all)
		}
		if got := all.Status(key).Phase; got != c.want {
			t.Errorf("%s: phase %d, want %d", c.name, got, c.want)
		}
	}
}

func TestTheLoginsOfOnePrincipalAreBoundedAndLeaveThoseOfOthers(t *testing.T) {
	var all Table
	modest := Key{Principal: "modest", ID: 1}
	all.ToldEnd(Rejection{Key: modest, Sign: tooManyTill, RetryAfter: time.Minute, IsFirst: true}, at(0))

	for n := range uint64(10_000) {
		all.Served(Key{ID: n + 1}, at(0), nil, at(0))
	}
	if got := all.Status(modest).Phase; all.Len() != maxLogins+1 || got != Stopped {
		t.Errorf("%d logins are kept, and the other principal's is in phase %d", all.Len(), got)
	}
}
