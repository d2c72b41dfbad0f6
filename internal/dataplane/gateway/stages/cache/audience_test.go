package cache_test

import (
	"testing"

	"k8s.io/utils/clock"
)

func TestAFreshFile_ReachesAnotherVisitorOnlyAfterTwoHaveGotIt(t *testing.T) {
	for name, c := range map[string]struct{ visitors, want string }{
		"sessions":                         {"a a b c", "none - none -"},
		"cookies":                          {"/1 /1 /2 /3", "none - none -"},
		"sessions with their own cookies":  {"a/1 b/2 c/3 d", "none none - -"},
		"clients with neither":             {"/ / /", "none none -"},
		"one session whose cookies change": {"a a/1 a/2 b/2", "none none - none"},
		"two sessions with one login":      {"a/1 b/1 c/1 c/2", "none none - none"},
	} {
		site := file{fields: []string{fresh}}
		if got := newRig(t, clock.RealClock{}, nil).visit(t, site.respond, c.visitors); got != c.want {
			t.Errorf("with %s, the site has seen %q, want %q", name, got, c.want)
		}
	}
}
