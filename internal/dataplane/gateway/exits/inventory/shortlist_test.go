package inventory

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// heldFleet is a Shortlist over proxies whose holds a test sets.
type heldFleet struct {
	Shortlist
	picker picker
	login  gatewayapi.Principal
	now    time.Time
	// holds has the end of each hold by the name of the proxy. A zero end is unknown.
	holds map[string]time.Time
	// tests counts the calls of isHeld.
	tests int
}

func newHeldFleet(size int) *heldFleet {
	f := &heldFleet{picker: newPicker(1), now: time.Unix(1e9, 0), holds: map[string]time.Time{}}
	for i := range size {
		f.put(fmt.Sprint(i))
	}
	return f
}

func (f *heldFleet) put(name string) {
	f.picker.put(&Spec{Name: name, ID: name, Available: true}, nil)
}

func (f *heldFleet) isHeld(p *Proxy) (time.Time, bool) {
	f.tests++
	until, found := f.holds[p.Spec.Name]
	return until, found && (until.IsZero() || until.After(f.now))
}

func (f *heldFleet) isFree(p *Proxy) bool {
	_, isHeld := f.isHeld(p)
	return !isHeld
}

func (f *heldFleet) prepare() { f.Prepare(f.picker.class(&f.login, &Client{}), 0, f.isHeld, f.now) }

func (f *heldFleet) pick() *Proxy {
	f.prepare()
	return f.Pick(f.isFree, f.isHeld)
}

// scan returns the proxies that are usable, the least loaded first.
func (f *heldFleet) scan(usable func(*Proxy) bool) (found []*Proxy) {
	for _, p := range f.picker.proxies {
		if usable(p) {
			found = append(found, p)
		}
	}
	slices.SortFunc(found, func(a, b *Proxy) int { return a.load - b.load })
	return found
}

func TestShortlist_AgreesWithAScan(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const most = 80
		f := newHeldFleet(rapid.IntRange(0, most).Draw(t, "fleet"))
		names := rapid.Map(rapid.IntRange(0, most), func(i int) string { return fmt.Sprint(i) })
		seconds := rapid.Map(rapid.IntRange(1, 10), func(n int) time.Duration { return time.Duration(n) * time.Second })
		var open []*Proxy

		// A request also passes over a proxy that it has tried itself, which is not held back.
		drawRequest := func(t *rapid.T) func(*Proxy) bool {
			tried := names.Draw(t, "tried")
			f.prepare()
			return func(p *Proxy) bool { return p.Spec.Name != tried && f.isFree(p) }
		}
		t.Repeat(map[string]func(*rapid.T){
			"put":    func(t *rapid.T) { f.put(names.Draw(t, "name")) },
			"remove": func(t *rapid.T) { f.picker.remove(names.Draw(t, "name")) },
			"forget": func(*rapid.T) { f.picker.forgetClasses() },
			"pass":   func(t *rapid.T) { f.now = f.now.Add(seconds.Draw(t, "time")) },
			"lift": func(t *rapid.T) {
				delete(f.holds, names.Draw(t, "name"))
				f.Reset()
			},
			"hold": func(t *rapid.T) {
				for _, name := range rapid.SliceOfN(names, 1, most).Draw(t, "names") {
					if p := f.picker.proxies[name]; p != nil && f.isFree(p) {
						f.holds[name] = rapid.SampledFrom([]time.Time{f.now.Add(seconds.Draw(t, "hold")), {}}).Draw(t,
							"end")
					}
				}
			},
			"close": func(t *rapid.T) {
				if len(open) > 0 {
					i := rapid.IntRange(0, len(open)-1).Draw(t, "try")
					open[i].AddLoad(-1)
					open = slices.Delete(open, i, i+1)
				}
			},
			"pick": func(t *rapid.T) {
				for range rapid.IntRange(1, most).Draw(t, "picks") {
					usable := drawRequest(t)
					got, want := f.Pick(usable, f.isHeld), f.scan(usable)
					if got == nil && len(want) == 0 {
						return
					}
					if !slices.Contains(want, got) || got.load != want[0].load {
						t.Fatalf("picked %+v of %d usable proxies", got, len(want))
					}
					got.AddLoad(1)
					open = append(open, got)
				}
			},
			"take": func(t *rapid.T) {
				usable, n := drawRequest(t), rapid.IntRange(1, most).Draw(t, "most")
				got, want := f.Take(n, usable, f.isHeld), f.scan(usable)
				distinct := f.scan(func(p *Proxy) bool { return usable(p) && slices.Contains(got, p) })
				if len(got) != min(n, len(want)) || len(distinct) != len(got) {
					t.Fatalf("took %d of %d usable proxies, of which %d are distinct and usable",
						len(got), len(want), len(distinct))
				}
			},
		})
	})
}

// newMostlyHeldFleet has 10,000 proxies, of which only "0" is usable. That one has an open try.
func newMostlyHeldFleet() *heldFleet {
	f := newHeldFleet(10_000)
	for name := range f.picker.proxies {
		f.holds[name] = f.now.Add(time.Hour)
	}
	delete(f.holds, "0")
	f.pick().AddLoad(1)
	f.pick()
	return f
}

func TestShortlist_TestsFewProxiesHoweverManyAreHeldBack(t *testing.T) {
	f := newMostlyHeldFleet()
	for range 100 {
		f.now = f.now.Add(time.Second)
		f.tests = 0
		if p := f.pick(); p.Spec.Name != "0" || f.tests > maxRechecked+1 {
			t.Fatalf("picked %s after %d tests", p.Spec.Name, f.tests)
		}
	}
}

func TestShortlist_NoticesALiftedHoldWithinOneRoundOfRechecks(t *testing.T) {
	f := newMostlyHeldFleet()
	delete(f.holds, "7777")
	for range 10_000/maxRechecked + 1 {
		f.now = f.now.Add(timing.Recheck)
		if f.pick().Spec.Name == "7777" {
			return
		}
	}
	t.Error("the idle proxy was never picked")
}
