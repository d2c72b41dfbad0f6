package judgement_test

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/scopes"
)

func TestStore_LetsAPoolBuyAnExitOnlyWhereThatExitCouldGetPages(t *testing.T) {
	for name, c := range map[string]struct {
		waiting   int
		scope     *scopes.Scope
		needsExit bool
	}{
		"requests wait for the site":              {waiting: 1, needsExit: true},
		"the crawl has left the site":             {},
		"a section may be forbidden to everybody": {waiting: 1, scope: &scopes.Scope{Dimension: scopes.ByPath}},
		"unless it has been shown to work": {
			waiting: 1, scope: &scopes.Scope{Dimension: scopes.ByPath, Proven: true}, needsExit: true,
		},
	} {
		s := judgement.New(judgement.Options{
			MayRefetch: func(_, _, _ string) bool { return true },
			Waiting:    func(string) int { return c.waiting },
		})

		try := tryOf(&judgement.Proxy{}, "shop.test")
		try.Scope.Separate = c.scope
		serve(s, try)
		if got := !s.Sites.Of(try).NeedsNoExit; got != c.needsExit {
			t.Errorf("%s: the site needs an exit: %t, want %t", name, got, c.needsExit)
		}
	}
}
