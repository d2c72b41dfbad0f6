package overlap_test

import (
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/go-logr/logr/funcr"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/controller/overlap"
)

// cluster has one object, whose status is the name of its last writer.
type cluster struct {
	clock  *clocktesting.FakeClock
	object overlap.Object
	// observed is the generation of the last write.
	observed int64
	version  int
	warnings int
}

func newCluster() *cluster {
	c := &cluster{clock: clocktesting.NewFakeClock(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC))}
	c.object = overlap.Object{
		Kind: "Proxy", Namespace: "team", Name: "a",
		UID: "uid-a", Generation: 1,
	}
	c.write("owner")
	return c
}

func (c *cluster) guard(restricted bool) *overlap.Guard {
	return overlap.NewGuard(c.clock, funcr.New(func(string, string) { c.warnings++ }, funcr.Options{}), restricted)
}

func (c *cluster) write(status string) overlap.Object {
	c.version++
	c.object.Version, c.object.Status, c.observed = strconv.Itoa(c.version), status, c.object.Generation
	return c.object
}

func (c *cluster) editSpec() {
	c.version++
	c.object.Version = strconv.Itoa(c.version)
	c.object.Generation++
}

// installation writes its name into the status whenever its Guard lets it.
type installation struct {
	name   string
	guard  *overlap.Guard
	wait   func() time.Duration
	writes int
}

// owner never gives way.
func (c *cluster) owner() *installation {
	return &installation{name: "owner", wait: func() time.Duration { return 0 }}
}

// stranger lacks the object's provider. managed says whether the object has an instance.
func (c *cluster) stranger(name string, managed bool) *installation {
	g := c.guard(false)
	return &installation{name: name, guard: g, wait: func() time.Duration {
		return g.WaitForOwner(c.object, overlap.Signs{
			Provider: "cloud", Managed: managed, SpecObserved: c.observed == c.object.Generation,
		})
	}}
}

func (c *cluster) peer(name string, restricted bool) *installation {
	g := c.guard(restricted)
	return &installation{name: name, guard: g, wait: func() time.Duration { return g.WaitIfContested(c.object) }}
}

// run lets each installation reconcile once a second.
func (c *cluster) run(d time.Duration, all ...*installation) {
	for range d / time.Second {
		for _, in := range all {
			if in.wait() == 0 && (c.object.Status != in.name || c.observed != c.object.Generation) {
				in.guard.Wrote(c.write(in.name), nil)
				in.writes++
			}
		}
		c.clock.Step(time.Second)
	}
}

func TestAStrangerWritesOnceAndThenLeavesAnObjectToItsOwner(t *testing.T) {
	c := newCluster()
	owner, stranger := c.owner(), c.stranger("stranger", true)
	for range 5 {
		c.run(time.Hour, stranger, owner)
		c.editSpec()
	}

	if stranger.writes != 1 || c.object.Status != "owner" {
		t.Errorf("the stranger has written %d times, and the status is that of the %s",
			stranger.writes, c.object.Status)
	}
}

func TestAKnownOwnerGetsItsNewObjectsWithoutAWriteOfTheStranger(t *testing.T) {
	c := newCluster()
	owner, stranger := c.owner(), c.stranger("stranger", true)
	c.run(time.Minute, stranger, owner)

	c.object.Name, c.object.UID = "b", "uid-b"
	c.editSpec()
	c.run(30*time.Second, stranger) // The owner is restarting.
	c.run(10*time.Minute, stranger, owner)
	if stranger.writes != 1 || c.warnings != 1 {
		t.Errorf("the stranger has written %d times, and warned %d times", stranger.writes, c.warnings)
	}
}

func TestAnObjectWithoutAnOwnerIsReported(t *testing.T) {
	c := newCluster()
	stranger := c.stranger("stranger", true)
	if c.run(5*time.Second, stranger); c.object.Status != "stranger" || c.warnings > 0 {
		t.Errorf("after a reinstallation, the status is that of the %s, with %d warnings", c.object.Status, c.warnings)
	}

	c.run(time.Minute, stranger, c.owner())
	c.editSpec()
	if c.run(62*time.Second, stranger); c.object.Status != "stranger" {
		t.Errorf("after the owner's removal and a new spec, the status is that of the %s", c.object.Status)
	}
}

func TestTwoStrangersDoNotTakeEachOtherForTheOwnerOfAMistypedProvider(t *testing.T) {
	c := newCluster()
	first, second := c.stranger("not configured", false), c.stranger("not configured", false)
	for range 3 {
		c.editSpec()
		if c.run(5*time.Second, first, second); c.observed != c.object.Generation || c.warnings > 0 {
			t.Fatalf("generation %d is observed as %d, with %d warnings", c.object.Generation, c.observed, c.warnings)
		}
	}
}

func TestOnePeerKeepsAContestedObject(t *testing.T) {
	for _, restricted := range []bool{false, true} {
		c := newCluster()
		first, second := c.peer("first", restricted), c.peer("second", false)
		c.run(4*time.Minute, first, second)
		if writes := first.writes + second.writes; writes > 7 || restricted && c.object.Status != "first" {
			t.Errorf("restricted=%t: there were %d writes, the last by the %s", restricted, writes, c.object.Status)
		}

		c.run(2*time.Hour, first, second)
		before := first.writes + second.writes
		c.run(5*time.Hour, first, second)
		if writes := first.writes + second.writes - before; writes > 10 {
			t.Errorf("restricted=%t: five later hours have brought %d writes", restricted, writes)
		}

		for _, alone := range []*installation{first, second} {
			if c.run(time.Hour+time.Second, alone); c.object.Status != alone.name {
				t.Errorf("restricted=%t: the %s has not written although it is alone", restricted, alone.name)
			}
		}
	}
}

func TestOccasionalEditsOfAStatusAreRepaired(t *testing.T) {
	c := newCluster()
	only := c.peer("only", false)
	for range 10 {
		for range 2 {
			c.write("an administrator")
			if c.run(time.Second, only); c.object.Status != "only" {
				t.Fatal("the status was not repaired")
			}
		}
		c.run(2*time.Minute, only)
	}
}

func TestOwnWritesAreNoSignOfAnOwner(t *testing.T) {
	signs := overlap.Signs{Provider: "cloud", Managed: true, SpecObserved: true}
	for name, write := range map[string]func(*cluster, *overlap.Guard){
		"a cache that lags": func(c *cluster, g *overlap.Guard) {
			cached := c.object
			g.Wrote(c.write("mine"), nil)
			g.WaitForOwner(cached, signs)
		},
		"a lost response": func(c *cluster, g *overlap.Guard) {
			g.Wrote(c.object, errors.New("timeout"))
			c.write("mine")
		},
	} {
		c := newCluster()
		g := c.guard(false)
		c.clock.Step(g.WaitForOwner(c.object, signs))
		write(c, g)
		if wait := g.WaitForOwner(c.object, signs); wait > 3*time.Second || c.warnings > 0 {
			t.Errorf("after %s, it waits for %s, with %d warnings", name, wait, c.warnings)
		}
	}
}
