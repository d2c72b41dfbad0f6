package eviction

import (
	"fmt"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// pool returns one member for each letter: a is available, u Unhealthy, p provisioning, c cordoned,
// and r healthy only by its status.
func pool(states string) (members []*fleet.Proxy) {
	for i, state := range states {
		name := fmt.Sprint("member-", i)
		p := &fleet.Proxy{
			Key: types.NamespacedName{Namespace: "crawling", Name: name}, UID: name, Pool: "shop", Provider: "pods",
			Provisioned: state != 'p', Cordoned: state == 'c', Endpoint: fleet.Endpoint{Host: "192.0.2.1"},
		}
		p.Verdict = fleet.Verdict{Subject: p.Subject(), Health: fleet.Healthy}
		switch state {
		case 'u':
			p.Verdict.Health = fleet.Unhealthy
		case 'r':
			p.Reported, p.Verdict = p.Verdict, fleet.Verdict{}
		}
		members = append(members, p)
	}
	return members
}

func TestDecide(t *testing.T) {
	type step struct {
		after           time.Duration
		members         string
		keep, available int
	}
	for name, steps := range map[string][]step{
		"a pool of one has no limit":                       {{0, "a", 0, 0}},
		"half of a pool stays":                             {{0, "aaaaaaa", 3, 7}},
		"a cordoned member is not waited for":              {{0, "ac", 0, 0}},
		"a member that has never served is not either":     {{0, "a", 0, 0}, {time.Second, "au", 0, 0}},
		"the last member waits for a successor":            {{0, "aaa", 1, 3}, {time.Second, "app", 1, 1}, {time.Minute, "aap", 1, 2}},
		"an Unhealthy member blocks only for a while":      {{0, "aa", 1, 2}, {4 * time.Minute, "au", 1, 1}, {time.Minute, "au", 0, 0}, {time.Hour, "au", 0, 0}},
		"successors without a node block only for a while": {{0, "aaaa", 2, 4}, {time.Second, "aapp", 2, 2}, {recoveryTime, "aapp", 1, 2}, {time.Second, "appp", 1, 1}, {recoveryTime, "appp", 0, 0}},
		"a new leader continues a drain":                   {{0, "rpp", 1, 1}, {recoveryTime, "app", 0, 0}},
	} {
		t.Run(name, func(t *testing.T) {
			var seen history
			now := time.Unix(0, 0)
			for i, s := range steps {
				now = now.Add(s.after)
				limits, next := decide(pool(s.members), seen, now)
				seen = next

				keep, available := 0, 0
				for _, l := range limits["pods"] {
					keep, available = keep+l.Keep, available+len(l.Available)
				}
				if keep != s.keep || available != s.available {
					t.Errorf("step %d keeps %d of %d, want %d of %d", i, keep, available, s.keep, s.available)
				}
			}
		})
	}
}
