package scopes

import (
	"fmt"
	"testing"
	"time"
)

// owners passes responses through one exit to a tracker.
type owners struct {
	Tracker
	now time.Time
}

func (o *owners) request(principal string, key uint64, path string) Request {
	return Request{
		Path: ClassOf("shop.test", path), Owner: OwnerOf(principal, key),
		Exit: "a", Sent: o.now,
	}
}

// respond rejects the request for ten minutes, unless it is served.
func (o *owners) respond(principal string, key uint64, path string, served bool) {
	o.now = o.now.Add(10 * time.Millisecond)
	r := Response{
		Request: o.request(principal, key, path), Site: "shop.test",
		Host: "shop.test", URL: path, Principal: principal,
	}
	if !served {
		r.Sign = tooMany
		r.RetryAfter = 10 * time.Minute
	}
	o.Observe(&r, o.now)
}

func (o *owners) isSeparate(principal string, key uint64) bool {
	return o.ScopeOf(o.request(principal, key, "/other").Classes) != nil
}

func TestAnOwnerIsSeparateOnlyWhileOthersAreServed(t *testing.T) {
	for name, c := range map[string]struct {
		then func(*owners)
		want bool
	}{
		"nothing else happens":       {func(*owners) {}, true},
		"the other is rejected too":  {func(o *owners) { o.respond("b", 0, "/api", false) }, false},
		"its other paths are served": {func(o *owners) { o.respond("a", 0, "/about", true) }, false},
		"it has been alone for long": {
			func(o *owners) { o.now = o.now.Add(ownerLifetime); o.respond("a", 0, "/api", false) }, false,
		},
		"the other's pages keep coming": {
			func(o *owners) { o.now = o.now.Add(ownerLifetime / 2); o.respond("b", 0, "/api", true) }, true,
		},
	} {
		o := &owners{}
		o.respond("a", 0, "/api", false)
		o.respond("b", 0, "/api", true)
		o.respond("b", 0, "/api", true)
		c.then(o)
		if got := o.isSeparate("a", 0); got != c.want || o.isSeparate("b", 0) {
			t.Errorf("%s: separate is %t, and for the other owner %t", name, got, o.isSeparate("b", 0))
		}
	}
}

func TestOwnersTestALimitEverMoreRarelyAndEachOnlyOnce(t *testing.T) {
	o := &owners{}
	o.respond("first", 0, "/", false)
	var testers []string
	for end := o.now.Add(time.Minute); o.now.Before(end); o.now = o.now.Add(100 * time.Millisecond) {
		for n := range 100 {
			if principal := fmt.Sprint(n); o.BeginTest(new(o.request(principal, 0, "/")), ByOwner) {
				testers = append(testers, principal)
				o.respond(principal, 0, "/", false)
			}
		}
	}

	if got := fmt.Sprint(testers); got != "[0 1 2 3 4 5]" {
		t.Errorf("these principals have tested the limit within a minute: %s", got)
	}
}

func TestEverNewKeysCostBoundedMemory(t *testing.T) {
	o := &owners{}
	for key := range uint64(100_000) {
		o.respond("a", key+1, "/", key%2 == 0)
	}
	if len(o.classes) > maxClasses+maxLimits || o.Bytes() > 100<<10 {
		t.Errorf("the tracker has %d classes in %d bytes", len(o.classes), o.Bytes())
	}
}

func TestALimitOnTheAddressSeparatesNoOwnerByChance(t *testing.T) {
	// observe gives the principal a response without Retry-After, to a request of that age.
	observe := func(o *owners, principal string, age time.Duration, served bool) {
		o.now = o.now.Add(time.Millisecond)
		r := Response{Request: o.request(principal, 0, "/"), Site: "shop.test", Host: "shop.test", Principal: principal}
		r.Sent = o.now.Add(-age)
		if !served {
			r.Sign = tooMany
		}
		o.Observe(&r, o.now)
	}

	for name, story := range map[string]func(*owners){
		"the slower pages of a burst arrive after its rejections": func(o *owners) {
			observe(o, "a", 0, false)
			o.now = o.now.Add(time.Minute)
			observe(o, "b", 0, false)
			observe(o, "a", 0, false)
			for range 20 {
				observe(o, "c", time.Second, true)
			}
		},
		"an owner has a request only at the end of each window": func(o *owners) {
			for range 4 {
				for range 20 {
					observe(o, "c", 0, true)
				}
				observe(o, "c", 0, false)
				observe(o, "a", 0, false)
			}
		},
	} {
		o := &owners{}
		if story(o); o.isSeparate("a", 0) {
			t.Errorf("the owner is separate if %s", name)
		}
	}
}
