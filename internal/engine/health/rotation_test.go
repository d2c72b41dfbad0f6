package health

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// rotationRig is a rig with one healthy proxy that asks for credentials of the revision in takes.
type rotationRig struct {
	*rig
	takes atomic.Value
}

func underRotation(t *testing.T, f func(*rotationRig)) {
	t.Helper()
	o := &rotationRig{}
	o.takes.Store("old")
	underTest(t, nil, func(r *rig) {
		o.rig = r
		r.auto = func(t Target) Result {
			if t.Credentials == nil || t.Credentials.Revision != o.takes.Load() {
				return bad(v1alpha1.ReasonProxyAuthFailed)
			}
			return good(50 * time.Millisecond)
		}

		r.start()
		o.secret("old")
		r.pass(time.Minute)
		if got := o.offered(); got != "old" {
			t.Fatalf("offered with %q before anything is rotated", got)
		}
		f(o)
	})
}

// secret makes the spec name credentials of that revision.
func (o *rotationRig) secret(revision string, change ...func(*fleet.Proxy)) {
	o.store.Apply(proxy("a", append(change, func(p *fleet.Proxy) {
		p.Probe.Interval = 5 * time.Minute
		p.Credentials = &provider.Credentials{Username: "u", Password: "p", Revision: revision}
	})...))
}

func (o *rotationRig) offered() string {
	p := o.store.Get(keyOf("a"))
	if p.Withheld() != fleet.WithheldNot {
		return ""
	}
	return p.Credentials.Revision
}

// over returns with what the proxy was offered in the meantime, in turn.
func (o *rotationRig) over(d time.Duration) string {
	var seen []string
	for end := o.clock.Now().Add(d); o.clock.Now().Before(end); {
		if now := o.offered(); len(seen) == 0 || seen[len(seen)-1] != now {
			seen = append(seen, now)
		}
		o.pass(100 * time.Millisecond)
	}
	return fmt.Sprintf("%q", seen)
}

func TestAProxyStaysAvailableDuringACredentialRotation(t *testing.T) {
	underRotation(t, func(o *rotationRig) {
		o.secret("new")
		if got := o.over(time.Minute); got != `["old"]` {
			t.Errorf("before the proxy takes the new ones it is offered with %s", got)
		}
		if v, _ := o.engine.Verdict(keyOf("a")); v.Subject.CredentialRevision != "new" || v.StandIn != "old" {
			t.Errorf("meanwhile the verdict is %+v", v)
		}

		o.heard()
		o.takes.Store("new")
		if got := o.over(12 * time.Second); got != `["old" "new"]` {
			t.Errorf("then with %s", got)
		}
		if len(o.heard()) == 0 {
			t.Error("nobody is told that the new ones work")
		}
		if v, _ := o.engine.Verdict(keyOf("a")); v.Health != fleet.Healthy ||
			v.Subject.CredentialRevision != "new" || v.StandIn != "" {
			t.Errorf("the verdict is %+v", v)
		}

		o.secret("new") // the informer's next event
		if got := o.over(10 * time.Minute); got != `["new"]` {
			t.Errorf("and then with %s", got)
		}
	})
}

// The reconciler may have read the Secret before the engine, and then has found no verdict about
// what it knew.
func TestAVerdictThatMovesToOtherCredentialsIsReportedOnce(t *testing.T) {
	underRotation(t, func(o *rotationRig) {
		for _, c := range []struct {
			revision string
			told     int
		}{{"new", 1}, {"new", 0}, {"old", 1}} {
			o.heard()
			o.secret(c.revision)
			o.pass(time.Second)
			if got := o.heard(); len(got) != c.told {
				t.Errorf("with %s: told %q, want %d", c.revision, got, c.told)
			}
		}
	})
}

func TestNewCredentialsThatWorkAreTakenSoon(t *testing.T) {
	underRotation(t, func(o *rotationRig) {
		o.takes.Store("new")
		o.secret("new")
		if got := o.over(11 * time.Second); got != `["old" "new"]` && got != `["new"]` {
			t.Errorf("offered with %s", got)
		}
	})
}

// An External proxy, or a proxy that no longer accepts the old credentials either, keeps them for
// two minutes.
func TestOldCredentialsLastTwoMinutes(t *testing.T) {
	outside := func(p *fleet.Proxy) { p.Mode, p.Attempt = v1alpha1.ModeExternal, 0 }
	underRotation(t, func(o *rotationRig) {
		o.secret("old", outside)
		o.over(10 * time.Minute)
		o.secret("new", outside)
		if got := o.over(rotationTime - time.Second); got != `["old"]` {
			t.Errorf("within two minutes offered with %s", got)
		}

		o.over(rotationProbe + 3*time.Second)
		if got := o.over(time.Hour); got != `[""]` || o.health("a") != fleet.Unhealthy {
			t.Errorf("afterwards offered with %s, %v", got, o.health("a"))
		}
	})
}

// A Managed proxy keeps the old credentials until it is given the new ones, however long that
// takes, and is not probed more often meanwhile.
func TestOldCredentialsLastUntilTheHandover(t *testing.T) {
	underRotation(t, func(o *rotationRig) {
		o.secret("new")
		o.over(rotationTime)
		o.mu.Lock()
		before := len(o.probes)
		o.mu.Unlock()
		if got := o.over(time.Hour); got != `["old"]` {
			t.Errorf("offered with %s", got)
		}

		o.mu.Lock()
		if n := len(o.probes) - before; n > 2*16 { // two for each interval of five minutes, which varies
			t.Errorf("%d probes in an hour", n)
		}
		o.mu.Unlock()
		o.takes.Store("new")
		if got := o.over(6 * time.Minute); got != `["old" "new"]` {
			t.Errorf("then with %s", got)
		}

		o.secret("newer")
		o.takes.Store("neither")
		o.over(rotationTime + time.Minute)
		if p := o.store.Get(keyOf("a")); p.Next != nil || o.offered() != "" {
			t.Errorf("where neither works any more: %+v", p)
		}
	})
}

func TestARevertedRotationKeepsTheOldCredentials(t *testing.T) {
	underRotation(t, func(o *rotationRig) {
		o.secret("new")
		o.over(30 * time.Second)
		o.secret("old")
		if got := o.over(10 * time.Minute); got != `["old"]` {
			t.Errorf("offered with %s", got)
		}
		if p := o.store.Get(keyOf("a")); p.Next != nil {
			t.Error("still being rotated")
		}
	})
}

func TestASecondRotationRestartsTheGracePeriodOfTheOldCredentials(t *testing.T) {
	underRotation(t, func(o *rotationRig) {
		o.secret("new")
		o.over(time.Minute)
		o.secret("newer")
		if got := o.over(rotationTime - 10*time.Second); got != `["old"]` {
			t.Errorf("offered with %s", got)
		}

		o.takes.Store("newer")
		if got := o.over(15 * time.Second); got != `["old" "newer"]` {
			t.Errorf("then with %s", got)
		}
	})
}

// A proxy that does not work, or that is another instance by now, does not keep the old credentials.
func TestANewOrUnhealthyInstanceDoesNotKeepTheOldCredentials(t *testing.T) {
	underRotation(t, func(o *rotationRig) {
		o.secret("new", attempt(2))
		if got := o.offered(); got != "" {
			t.Errorf("a new instance is offered with %q", got)
		}
	})

	underRotation(t, func(o *rotationRig) {
		o.takes.Store("neither")
		if got := o.over(time.Hour); got != `["old" ""]` {
			t.Errorf("before the change it is offered with %s", got)
		}

		// The engine probes new credentials at once, so the proxy must accept them before the
		// Secret changes.
		o.takes.Store("new")
		o.secret("new")
		if p := o.store.Get(keyOf("a")); p.Next != nil || p.Credentials.Revision != "new" {
			t.Errorf("an unhealthy one goes on with %s", p.Credentials.Revision)
		}
		if o.pass(3 * time.Second); o.offered() != "new" {
			t.Errorf("offered with %q", o.offered())
		}
	})
}

// A proxy need not say 407 to credentials that it does not know.
func TestNewCredentialsThatAreDroppedLeaveTheOldOnes(t *testing.T) {
	underRotation(t, func(o *rotationRig) {
		o.mu.Lock()
		o.auto = func(t Target) Result {
			if t.Credentials.Revision != "old" {
				return bad(v1alpha1.ReasonTimeout)
			}
			return good(50 * time.Millisecond)
		}
		o.mu.Unlock()
		o.secret("new")
		if got := o.over(time.Hour); got != `["old"]` {
			t.Errorf("offered with %s", got)
		}
	})
}

// During a shared outage, the time for the old credentials does not run out.
func TestAnOutageEndsNoRotation(t *testing.T) {
	underRotation(t, func(o *rotationRig) {
		o.secret("new")
		o.mu.Lock()
		o.auto = func(Target) Result { return bad(v1alpha1.ReasonTimeout) }
		o.mu.Unlock()
		o.over(10 * time.Minute)
		if p := o.store.Get(keyOf("a")); p.Next == nil || p.Credentials.Revision != "old" {
			t.Errorf("%+v", p)
		}
	})
}

// A successful probe is ignored if its credentials have been reverted meanwhile.
func TestALateSuccessWithRevertedCredentialsIsIgnored(t *testing.T) {
	underRotation(t, func(o *rotationRig) {
		o.mu.Lock()
		o.auto = nil
		o.mu.Unlock()
		o.secret("new")
		o.pass(11 * time.Second)
		both := o.takeAll()
		late, other := both[0], both[len(both)-1]
		if late.target.Credentials.Revision == "old" {
			late, other = other, late
		}

		if len(both) != 2 || late.target.Credentials.Revision != "new" || other.target.Credentials.Revision != "old" {
			t.Fatalf("%d probes, with %s and %s",
				len(both), late.target.Credentials.Revision, other.target.Credentials.Revision)
		}

		o.secret("old")
		synctest.Wait()
		before := o.store.Get(keyOf("a")).Verdict
		o.end(other, bad(v1alpha1.ReasonProxyAuthFailed))
		o.end(late, good(500*time.Millisecond))
		if p := o.store.Get(keyOf("a")); p.Verdict != before || p.Credentials.Revision != "old" {
			t.Errorf("counted: %+v", p)
		}

		o.pass(2 * time.Second)
		if again := o.take(); again.target.Credentials.Revision != "old" {
			t.Errorf("then probed with %s", again.target.Credentials.Revision)
		}
	})
}
