package judgement_test

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement"
)

func TestHealth_TakesAFailureForADeadLinkOnlyWhileTheGroupServesOtherHosts(t *testing.T) {
	for name, c := range map[string]struct {
		// unreached has the hosts that fail so long after the group's last response.
		unreached    []string
		after        time.Duration
		servesOthers bool
	}{
		"three dead links": {unreached: []string{"a.test", "b.test", "c.test"}, servesOthers: true},
		"many URLs of one dead host": {
			unreached: []string{"a.test", "a.test", "a.test", "a.test"}, servesOthers: true,
		},
		"a vendor that fails every host": {unreached: []string{"a.test", "b.test", "c.test", "d.test"}},
		"the last response is too old":   {unreached: []string{"a.test"}, after: time.Minute},
	} {
		s, p, got := newStore(), &judgement.Proxy{}, false
		s.Health.Responded(tryOf(p, "working.test"), start)
		for _, host := range c.unreached {
			got = s.Health.Unreached(tryOf(p, host), start.Add(c.after))
		}
		if got != c.servesOthers {
			t.Errorf("%s: the group serves other hosts: %t, want %t", name, got, c.servesOthers)
		}
	}
}
