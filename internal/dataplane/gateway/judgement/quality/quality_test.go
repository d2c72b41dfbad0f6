package quality

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"
)

var start = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func TestRotationTest_TellsRotatingEntriesFromFixedOnes(t *testing.T) {
	replies := map[rune]Reply{'s': Served, 'r': Rejected, 'l': Lost}
	for name, c := range map[string]struct {
		listSize int
		replies  string
		want     RotationResult
	}{
		"a banned fixed proxy":                     {1, "rrr", Fixed},
		"a rotating endpoint":                      {5, "srrssr", Rotates},
		"one with refused addresses":               {1, "rlsrrssr", Rotates},
		"a slow limit on a fixed proxy":            {1, "srrrr", Fixed},
		"a limit that serves every second request": {1, "srsr", Fixed},
		"a site that closes rejected connections":  {1, "slss", MayRotate},
		"the same in a longer list":                {3, "sl", Fixed},
	} {
		test, got := RotationTest{ListSize: c.listSize}, Testing
		for i, reply := range c.replies {
			if got != Testing {
				t.Fatalf("%s: the test has ended after %d replies", name, i)
			}
			got = test.Take(replies[reply])
		}

		if got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

func TestRotation_IsDroppedOnceNewConnectionsStopHelping(t *testing.T) {
	for result, want := range map[RotationResult]int{MayRotate: 3, Rotates: 48} {
		r, rejected := Rotation{}, 0
		for r.Accept(result, "shop", start); r.Found() && rejected < 100; rejected++ {
			r.RejectedNew("another site", start)
			r.RejectedNew("shop", start)
		}
		if rejected != want {
			t.Errorf("the result %d was dropped after %d rejections, want %d", result, rejected, want)
		}
	}
}

func TestRotation_IsNotAssumedAgainAfterALimitOnNewConnections(t *testing.T) {
	var r Rotation
	r.Accept(MayRotate, "shop", start)
	r.RejectedNew("shop", start)
	r.Served(1)
	r.URLWorks("shop", start)
	if r.Found() || r.Accept(MayRotate, "shop", start) || !r.Accept(Rotates, "shop", start) {
		t.Errorf("the state is %+v, but only a proof should count", r)
	}
}

func TestFailures_ChanceRarelyStandsOutAndAnOutageSoonDoes(t *testing.T) {
	for _, share := range []float64{0, 0.01, 0.07, 0.15} {
		random, s, g, alarms := rand.New(rand.NewPCG(1, 2)), &Site{}, &Group{}, 0
		for range 10_000 {
			switch proxy := fmt.Sprint(random.IntN(20)); {
			case random.Float64() >= share:
				s.Passed(g, proxy, Connecting)
			case s.Failed(g, proxy, Connecting):
				g.AddFailure(Connecting)
			default:
				alarms++
			}
		}

		unnoticed := 0
		for unnoticed < 100 && s.Failed(g, fmt.Sprint(unnoticed), Connecting) {
			unnoticed++
		}

		if alarms > 10 || unnoticed > 6 {
			t.Errorf("with a share of %g, %d failures stood out, and an outage took %d", share, alarms, unnoticed)
		}
	}
}

func TestSecondTries_StayWithinTheBudgetUnlessOverdue(t *testing.T) {
	s, b := &Site{}, &Budget{}
	want := func(what string, age time.Duration, want int) {
		t.Helper()
		allowed := 0
		for allowed < 100 && s.AllowSecondTry(b, start, start.Add(age)) {
			allowed++
		}
		if allowed != want {
			t.Errorf("%s: %d tries are allowed, want %d", what, allowed, want)
		}
	}

	want("a full budget", 2*time.Second, 10)
	for range 25 {
		b.Earn()
	}
	want("after 25 pages", 2*time.Second, 2)
	b.Refund()
	for range lossesToStop {
		s.SecondTryLost()
	}

	want("where they do not win", 2*time.Second, 0)
	s.SecondTryWon()
	want("after a win", 2*time.Second, 1)
	want("a site that responds to nobody", time.Minute, 1)
	s.Served(Timing{Wait: 20 * time.Second}, start.Add(20*time.Second))
	want("a site with slow pages", 25*time.Second, 0)
	want("overdue at a site that works", time.Minute, 100)
}

func TestSpeeds_PagesThatDifferMakeNoExitClearlySlow(t *testing.T) {
	random, s, passedOver, named := rand.New(rand.NewPCG(1, 2)), &Speeds{}, 0, 0
	for n := range 5000 {
		exit := fmt.Sprint(n % 20)
		s.Add(exit, Timing{Wait: seconds(0.3 * math.Exp(random.NormFloat64()))}, start)
		if s.Slowness(exit, start) > 0 {
			passedOver++
		}
		if s.IsClearlySlow(exit) {
			named++
		}
	}

	if passedOver > 100 || named > 0 {
		t.Errorf("equal exits were passed over %d times, and named %d times", passedOver, named)
	}
}

func TestAddressLimit_EndsWhenNewIDsAreLimitedToo(t *testing.T) {
	var l AddressLimit
	for range escapesToProve {
		l.Limited(10)
		l.Escaped()
	}

	if !l.Holds() || l.Served(9) || !l.Served(10) {
		t.Errorf("%+v does not drop an ID after ten pages", l)
	}

	l.Limited(0)
	l.Limited(0)
	if l.Holds() || l.Served(10) {
		t.Errorf("%+v still holds under a limit on the total", l)
	}
}

func TestTable_ABroadCrawlTakesNoRecordFromAnotherPrincipal(t *testing.T) {
	var table Table
	kept := table.Site(Key{Site: "shop"}, "small", start)
	for n := range 20_000 {
		table.Site(Key{Site: fmt.Sprint(n)}, "broad", start)
	}
	if table.Find(Key{Site: "shop"}) != kept || table.sites.Size() > maxTableBytes+siteBytes {
		t.Errorf("the record is lost, or the table has grown to %d bytes", table.sites.Size())
	}
}
