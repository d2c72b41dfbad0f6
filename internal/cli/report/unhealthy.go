package report

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/progress"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/attention"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// healthCount describes a set of proxies. An exhausted account is not counted as unhealthy, because
// it has an item of its own.
type healthCount struct {
	proxies, available, unhealthy int
	// starting counts the proxies that have yet to pass their first health check.
	starting int
	// example is one unhealthy proxy, if possible with a known failure.
	example client.Proxy
	// startFailure is why the last probe of one starting proxy has failed. It can be empty.
	startFailure string
}

func (c healthCount) with(p client.Proxy) healthCount {
	c.proxies++
	switch why := fleet.Withheld(p.Unavailable); {
	case Available(p):
		c.available++
	case p.Exhausted != "":
	case p.Phase == string(v1alpha1.PhaseUnhealthy), p.Phase == string(v1alpha1.PhaseFailed):
		c.unhealthy++
		if c.example.Failure == "" {
			c.example = p
		}
	case why == fleet.WithheldUnavailable, why == fleet.WithheldUnprobed, why == fleet.WithheldUnhealthy:
		c.starting++
		c.startFailure = cmp.Or(c.startFailure, p.Failure)
	}
	return c
}

// isHalfDown reports whether failures have taken at least half of the set's capacity.
func (c healthCount) isHalfDown() bool { return c.unhealthy > 0 && c.unhealthy >= c.available }

// isCostlyToLose reports whether p is paid for while it serves nothing, or is a whole vendor.
func isCostlyToLose(p client.Proxy) bool {
	return p.Mode == string(v1alpha1.ModeManaged) || p.Price.PerHour != "" || p.Rotating != nil && p.Group == ""
}

// outage returns an item if failures have left no proxy of the set available. of is empty, or names
// the set as in " of the list a".
func (c healthCount) outage(of string) []attention.Item {
	if c.available > 0 || c.unhealthy == 0 {
		return nil
	}
	text := "no proxy" + of + " is available" + exampleOf(c.example.Failure)
	return []attention.Item{aboutObject(attention.Proxy, "", "the failure of all proxies"+of, text)}
}

func exampleOf(failure string) string {
	if failure == "" {
		return ""
	}
	return "; one has failed like this: " + failure
}

// fleetHealth counts the unhealthy proxies of an installation and of each list. A pool reports its
// failures in its own conditions.
type fleetHealth struct {
	installation *factory.Installation
	all          healthCount
	lists        map[string]healthCount
	// costly counts the proxies for which isCostlyToLose holds.
	costly healthCount
	// unprovisioned has the first few proxies outside of pools that have no instance.
	unprovisioned []kube.ObjectKey
}

func (h *fleetHealth) add(p client.Proxy) {
	h.all = h.all.with(p)
	if isCostlyToLose(p) {
		h.costly = h.costly.with(p)
	}
	if source, listed := strings.CutPrefix(p.Group, string(fleet.GroupSource)+"/"); listed {
		name := h.installation.DisplayName(p.Namespace, source)
		h.lists[name] = h.lists[name].with(p)
	}
	if p.Group == "" && p.Unavailable == string(fleet.WithheldUnavailable) && len(h.unprovisioned) < mostNamed {
		h.unprovisioned = append(h.unprovisioned, kube.ObjectKey{Namespace: p.Namespace, Name: p.Name})
	}
}

// problems gives each outage its own subject, because the open item of the unhealthy proxies would
// otherwise hide it.
func (h *fleetHealth) problems() []attention.Item {
	if h.all.unhealthy == 0 {
		return h.notStarted()
	}

	outages := h.all.outage("")
	for _, name := range slices.Sorted(maps.Keys(h.lists)) {
		if list := h.lists[name]; list.proxies < h.all.proxies {
			outages = append(outages, list.outage(" of the list "+name)...)
		}
	}
	if h.needsAttention() {
		outages = append(outages, h.someUnhealthy())
	}
	return outages
}

// needsAttention reports whether the unhealthy proxies cost pages or money, or soon will. Most lists
// always have a few dead entries, which cost neither.
func (h *fleetHealth) needsAttention() bool {
	return h.all.isHalfDown() || h.costly.unhealthy > 0 ||
		slices.ContainsFunc(slices.Collect(maps.Values(h.lists)), healthCount.isHalfDown)
}

// note describes the unhealthy proxies if they need no attention, and is empty otherwise.
func (h *fleetHealth) note() string {
	if h.all.unhealthy == 0 || h.needsAttention() {
		return ""
	}
	return h.someUnhealthy().Text
}

// notStarted returns an item while every proxy that should serve is still starting. Cordoned
// proxies and empty pools should not serve.
func (h *fleetHealth) notStarted() []attention.Item {
	if h.all.available > 0 || h.all.starting == 0 {
		return nil
	}
	text := "no proxy has become healthy yet" + exampleOf(h.all.startFailure)
	return []attention.Item{aboutObject(attention.Proxy, "", "the wait for the first healthy proxy", text)}
}

func (h *fleetHealth) someUnhealthy() attention.Item {
	example := &h.all.example
	if h.costly.unhealthy > 0 {
		example = &h.costly.example
	}
	text := output.Counted(h.all.unhealthy, "proxy is", "proxies are") + " unhealthy; "
	if example.Failure == "" {
		text += "epx doctor names the cause"
	} else {
		text += diagnosis.ProxyLabel(example, h.installation.Shorten) + " has failed like this: " + example.Failure
	}

	item := aboutObject(attention.Proxy, "", "the unhealthy proxies", text)
	if h.all.unhealthy == 1 {
		item.About.Name = example.Namespace + "/" + example.Name
	}
	if h.all.unhealthy <= h.all.available {
		return minor(item)
	}
	item.Reason = "most"
	return item
}

// cannotStart says why the unprovisioned proxies have no instance, unless they only need time.
func (h *fleetHealth) cannotStart(ctx context.Context, c *factory.API) (items []attention.Item) {
	if len(h.unprovisioned) == 0 {
		return nil
	}

	objects, _, err := c.Kube(ctx)
	if err != nil { // The installation has no Kubernetes API, or objectProblems reports its failure.
		return nil
	}

	expected := []string{
		v1alpha1.ReasonReady, v1alpha1.ReasonProvisioning, v1alpha1.ReasonNotProbed,
		v1alpha1.ReasonReplacing, v1alpha1.ReasonDraining,
	}
	for _, key := range h.unprovisioned {
		var object v1alpha1.Proxy
		if objects.Get(ctx, key, &object) != nil { // The user need not be allowed to read Proxies.
			continue
		}

		if ready := progress.Readiness(&object); ready != nil && !slices.Contains(expected, ready.Reason) {
			name := "proxy " + h.installation.Shorten(key.String())
			text := name + " cannot start: " + ready.Reason + ": " + ready.Message
			items = append(items, minor(aboutObject(attention.Proxy, key.String(), "the start of "+name, text)))
		}
	}
	return items
}
