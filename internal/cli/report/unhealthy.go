package report

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/attention"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// healthCount describes a set of proxies. An exhausted account is not counted as unhealthy, because it has an item of its own.
type healthCount struct {
	proxies, available, unhealthy int
	// example is the failure of one unhealthy proxy. It can be empty.
	example string
}

func (c healthCount) with(p client.Proxy) healthCount {
	c.proxies++
	switch {
	case Available(p):
		c.available++
	case p.Exhausted != "":
	case p.Phase == string(v1alpha1.PhaseUnhealthy), p.Phase == string(v1alpha1.PhaseFailed):
		c.unhealthy++
		c.example = cmp.Or(c.example, p.Failure)
	}
	return c
}

// outage returns an item if failures have left no proxy of the set available. of is empty, or names the set as in " of the list a".
func (c healthCount) outage(of string) []attention.Item {
	if c.available > 0 || c.unhealthy == 0 {
		return nil
	}
	text := "no proxy" + of + " is available"
	if c.example != "" {
		text += "; one has failed like this: " + c.example
	}
	return about("the failure of all proxies"+of, text)
}

// fleetHealth counts the unhealthy proxies of an installation and of each list. A pool reports its failures in its own conditions.
type fleetHealth struct {
	displayName func(namespace, name string) string
	all         healthCount
	lists       map[string]healthCount
}

func (h *fleetHealth) add(p client.Proxy) {
	h.all = h.all.with(p)
	if source, listed := strings.CutPrefix(p.Group, string(fleet.GroupSource)+"/"); listed {
		name := h.displayName(p.Namespace, source)
		h.lists[name] = h.lists[name].with(p)
	}
}

// problems gives each outage its own subject. Many lists always have a dead entry, whose open item would otherwise hide every outage.
func (h *fleetHealth) problems() []attention.Item {
	if h.all.unhealthy == 0 {
		return nil
	}
	some := attention.Item{
		Subject: "the unhealthy proxies",
		Text:    output.Counted(h.all.unhealthy, "proxy is", "proxies are") + " Unhealthy or Failed; epx doctor names the cause",
	}
	if h.all.unhealthy > h.all.available {
		some.Reason = "most"
	}
	outages := h.all.outage("")
	for _, name := range slices.Sorted(maps.Keys(h.lists)) {
		if list := h.lists[name]; list.proxies < h.all.proxies {
			outages = append(outages, list.outage(" of the list "+name)...)
		}
	}
	return append(outages, some)
}
