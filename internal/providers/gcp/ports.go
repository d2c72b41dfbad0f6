package gcp

import (
	"strconv"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// usage records which ports are in use according to one VM list.
type usage struct {
	// began is when the list request started.
	began time.Time
	ports map[int32]bool
	// shown is the set of creation attempts whose VM was in the list, keyed by attemptAt.
	shown map[string]bool
	// complete is true if the list covered every zone.
	complete bool
}

// add records a listed VM. Its port counts as in use only if the VM has the firewall rule's network tag.
func (u usage) add(inst provider.Instance, port int32, tagged bool) {
	u.shown[attemptAt(inst.ID, inst.Marks.Attempt)] = true
	if tagged && port > 0 {
		u.ports[port] = true
	}
}

// opening is a port that was opened for a new VM, and the time at which it was requested.
type opening struct {
	port int32
	at   time.Time
}

// attemptAt returns the map key for one creation attempt of an instance.
func attemptAt(id string, attempt int64) string { return id + "#" + strconv.FormatInt(attempt, 10) }

// expected returns the ports of recent creations, whose VMs a list may not show yet. It drops
// creations that are too old to still appear.
func (p *Provider) expected() map[int32]bool {
	want := map[int32]bool{}
	for key, o := range p.rule.soon {
		if p.window.Passed(provider.Ref{RequestedAt: o.at}) {
			delete(p.rule.soon, key)
			continue
		}
		want[o.port] = true
	}
	return want
}
