package gcpemulator

import (
	"net/netip"
	"slices"
	"strconv"
	"time"

	"cloud.google.com/go/compute/apiv1/computepb"
)

// Admits reports whether a rule lets a client connect to a TCP port of the instance with that ID.
// It knows only rules that allow single ports by network tag.
func (e *Emulator) Admits(id string, client netip.Addr, port int) (admitted bool) {
	e.change(id, func(in *instance, _ time.Time) {
		for _, f := range in.project.firewalls {
			applies := slices.ContainsFunc(f.pb.GetTargetTags(), func(tag string) bool { return slices.Contains(in.pb.GetTags().GetItems(), tag) })
			from := slices.ContainsFunc(f.pb.GetSourceRanges(), func(text string) bool {
				network, err := netip.ParsePrefix(text)
				return err == nil && network.Contains(client)
			})
			to := slices.ContainsFunc(f.pb.GetAllowed(), func(a *computepb.Allowed) bool {
				return a.GetIPProtocol() == "tcp" && slices.Contains(a.GetPorts(), strconv.Itoa(port))
			})

			admitted = admitted || f.visible && !f.pb.GetDisabled() && applies && from && to
		}
	})
	return admitted
}
