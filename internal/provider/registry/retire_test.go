package registry

import (
	"slices"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
)

// TestNothingIsSaidOfAnEntryThatIsBack checks that BuildOptions.Gone is not called for a removed
// provider whose name is in use again.
func TestNothingIsSaidOfAnEntryThatIsBack(t *testing.T) {
	var told []string
	r := &Registry{opts: BuildOptions{Gone: func(name string) { told = append(told, name) }}, stop: make(chan struct{})}
	r.handles.Store(&map[string]Handle{"back": {Name: "back"}})

	// A provider that is not wrapped by WithGuard is drained at once.
	drained := instrument.Retire(struct{ provider.Provider }{})
	r.tell("back", drained)
	r.tell("gone", drained)
	if !slices.Equal(told, []string{"gone"}) {
		t.Errorf("gone are %q, want gone alone", told)
	}
}
