package audit_test

import (
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/egress-proxies/egress-proxies-operator/test/audit"
)

func TestCheck_AVisitThatMayBeATryOrAControlIsCountedAsEither(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &crawl{terms: audit.Terms{Slack: slack}}
		c.get("/1").visit("b", http.StatusOK)
		wantRules(t, c.Check(c.terms, audit.Counts{"first": 1, "second_try": 1}), "")
		wantRules(t, c.Check(c.terms, audit.Counts{"first": 1, "control": 1}), "")
		wantRules(t, c.Check(c.terms, audit.Counts{"first": 1}), "R59")
	})
}

func TestCheck_APageWhoseClientHasLeftMayBeTheControlOfItsRepetition(t *testing.T) {
	for status, want := range map[int]string{http.StatusOK: "", http.StatusForbidden: "R59"} {
		synctest.Test(t, func(t *testing.T) {
			c := &crawl{}
			abandoned := c.ask("/1")
			abandoned.visit("a", status)
			c.Answer(abandoned.number, 0, "")

			again := c.ask("/1")
			again.visit("a", http.StatusForbidden)
			again.visit("a", http.StatusForbidden)
			again.finish("b", http.StatusOK)

			wantRules(t, c.Check(c.terms, audit.Counts{"first": 2, "retry": 1, "control": 1}), want)
			wantRules(t, c.Check(c.terms, audit.Counts{"first": 2, "retry": 1}), "R59")
		})
	}
}

func TestCheck_APageWhoseClientHasLeftMayBeTheControlOfItsRejectedTry(t *testing.T) {
	for status, want := range map[int]string{http.StatusOK: "", http.StatusForbidden: "R59"} {
		synctest.Test(t, func(t *testing.T) {
			c := &crawl{}
			abandoned := c.ask("/1")
			abandoned.visit("a", http.StatusForbidden)
			abandoned.visit("b", status)
			c.Answer(abandoned.number, 0, "")
			abandoned.visit("a", http.StatusForbidden)
			wantRules(t, c.Check(c.terms, audit.Counts{"first": 1, "retry": 1, "control": 1}), want)
			wantRules(t, c.Check(c.terms, audit.Counts{"first": 1, "retry": 1}), "R59")
		})
	}
}

func TestCheckCounts_SumsTheLogsUpToTheirClosing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var one, other crawl
		one.get("/1")
		r := other.get("/1")
		other.Close()
		r.own("/").visit("a", http.StatusOK)

		wantRules(t, audit.CheckCounts(audit.Terms{}, audit.Counts{"first": 2}, &one.Log, &other.Log), "")
		wantRules(t, audit.CheckCounts(audit.Terms{}, audit.Counts{"first": 1}, &one.Log, &other.Log), "R59")
	})
}

func TestCheck_ARepetitionMayBeTheControlOfTheRequestWhoseClientHasLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &crawl{}
		abandoned := c.ask("/1")
		abandoned.visit("a", http.StatusForbidden)
		c.Answer(abandoned.number, 0, "")
		c.ask("/1").finish("b", http.StatusOK)
		abandoned.visit("a", http.StatusForbidden)

		wantRules(t, c.Check(c.terms, audit.Counts{"first": 2, "control": 1}), "")
		wantRules(t, c.Check(c.terms, audit.Counts{"first": 2}), "R59")
	})
}
