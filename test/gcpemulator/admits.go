package gcpemulator

import (
	"math"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"cloud.google.com/go/compute/apiv1/computepb"
)

// Admits reports whether the rules let a client connect to a TCP port of the instance with that ID.
// It knows only rules for single ports, which apply by network tag or to all instances.
func (e *Emulator) Admits(id string, client netip.Addr, port int) (admitted bool) {
	e.change(id, func(in *instance, _ time.Time) {
		// The lowest number has priority, and of equal ones the rule that denies.
		allowed, denied := int32(math.MaxInt32), int32(math.MaxInt32)
		for _, f := range in.project.firewalls {
			if !f.visible || !applies(f.pb, in.pb, client) {
				continue
			}
			if hasPort(f.pb.GetAllowed(), port) {
				allowed = min(allowed, f.pb.GetPriority())
			}
			if hasPort(f.pb.GetDenied(), port) {
				denied = min(denied, f.pb.GetPriority())
			}
		}
		admitted = allowed < denied
	})
	return admitted
}

func applies(f *computepb.Firewall, in *computepb.Instance, client netip.Addr) bool {
	to := len(f.GetTargetTags()) == 0 ||
		slices.ContainsFunc(f.GetTargetTags(), func(tag string) bool { return slices.Contains(in.GetTags().GetItems(), tag) })
	from := slices.ContainsFunc(f.GetSourceRanges(), func(text string) bool {
		network, err := netip.ParsePrefix(text)
		return err == nil && network.Contains(client)
	})
	return !f.GetDisabled() && to && from
}

// traffic is an entry of a rule's allowed or denied list.
type traffic interface {
	GetIPProtocol() string
	GetPorts() []string
}

func hasPort[T traffic](list []T, port int) bool {
	return slices.ContainsFunc(list, func(t T) bool {
		return t.GetIPProtocol() == "tcp" && slices.Contains(t.GetPorts(), strconv.Itoa(port))
	})
}
