package console

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// badge is a state, and the tone that the style sheet shows it in: ok, warn, bad or idle.
type badge struct{ Label, Tone string }

var (
	stateAvailable   = badge{"Available", "ok"}
	stateCooldown    = badge{"Cooldown", "warn"}
	stateLastChoice  = badge{"Last choice", "warn"}
	stateBudgetSpent = badge{"Budget spent", "bad"}
	stateStarting    = badge{"Starting", "idle"}
	stateCordoned    = badge{"Cordoned", "idle"}
	stateDraining    = badge{"Draining", "idle"}
	stateUnhealthy   = badge{"Unhealthy", "bad"}
	stateFailed      = badge{"Failed", "bad"}
)

// stateOf ignores cooldowns.
func stateOf(p *client.Proxy) badge {
	switch why := fleet.Withheld(p.Unavailable); {
	case why == fleet.WithheldNot:
		return stateAvailable
	case why == fleet.WithheldDeleting, why == fleet.WithheldDraining:
		return stateDraining
	case why == fleet.WithheldCordoned:
		return stateCordoned
	case p.Phase == string(v1alpha1.PhaseFailed):
		return stateFailed
	case p.Mode == string(v1alpha1.ModeExternal) && p.Failure != "":
		return stateUnhealthy
	case why == fleet.WithheldUnavailable, why == fleet.WithheldUnprobed:
		return stateStarting
	}
	return stateUnhealthy
}

// proxyRow is a proxy with what the other feeds know about it.
type proxyRow struct {
	*client.Proxy
	// Key is namespace/name.
	Key       string
	State     badge
	Usage     client.Usage
	Cooldowns []client.Cooldown
	HeldBack  []heldBack
	// Stop is nil unless a Budget has stopped the proxy.
	Stop *budgetStop
	// Traits are what the gateways have found, such as flaky.
	Traits []client.ProxyFinding
}

func proxyRows(v *view) []*proxyRow {
	proxies, usage := fromAPI(v, v.c.feeds.proxies), fromAPI(v, v.usage().byProxy)
	cooldowns := map[string][]client.Cooldown{}
	for _, cd := range fromAPI(v, v.c.feeds.cooldowns) {
		key := cd.Namespace + "/" + cd.Name
		cooldowns[key] = append(cooldowns[key], cd)
	}

	traits := map[string][]client.ProxyFinding{}
	for _, f := range peek(v, v.c.feeds.proxyFindings).value {
		key := f.Namespace + "/" + f.Name
		traits[key] = append(traits[key], f)
	}

	rows, standings := make([]*proxyRow, len(proxies)), peek(v, v.c.feeds.standings).value
	for i := range proxies {
		p := &proxies[i]
		key := p.Namespace + "/" + p.Name
		r := &proxyRow{
			Proxy: p, Key: key, State: stateOf(p), Usage: usage[key],
			Cooldowns: cooldowns[key], HeldBack: standings.heldBackOf[key], Stop: standings.stopOf[key], Traits: traits[key],
		}
		switch rows[i] = r; {
		case r.State != stateAvailable:
		case r.Stop != nil:
			r.State = r.Stop.State
		case len(r.Cooldowns) > 0:
			r.State = stateCooldown
		case len(r.HeldBack) > 0:
			r.State = r.HeldBack[0].State()
		}
	}
	return rows
}

// Address returns host:port, which is how a list names the proxy, or "" while the proxy has none.
func (r *proxyRow) Address() string { return diagnosis.ProxyAddress(r.Proxy) }

// Bytes counts both directions.
func (r *proxyRow) Bytes() int64 { return r.Usage.BytesUp + r.Usage.BytesDown }

// Tags returns the attributes as key=value and the choices as key=value|value, sorted.
func (r *proxyRow) Tags() (tags []string) {
	for _, key := range slices.Sorted(maps.Keys(r.Attributes)) {
		tags = append(tags, key+"="+r.Attributes[key])
	}
	choices := selectable(r.Proxy)
	for _, key := range slices.Sorted(maps.Keys(choices)) {
		tags = append(tags, key+"="+strings.Join(choices[key], "|"))
	}
	return tags
}

// selectable returns the choices of a rotating proxy, and nil for any other.
func selectable(p *client.Proxy) policy.Choices {
	if p.Rotating == nil {
		return nil
	}
	return p.Rotating.Choices
}

// inState reports whether r passes the filter for a state. A proxy that only some sites cannot use is
// also available, as it is on the overview.
func (r *proxyRow) inState(wanted string) bool {
	return wanted == "" || strings.EqualFold(wanted, r.State.Label) ||
		r.Unavailable == "" && strings.EqualFold(wanted, stateAvailable.Label)
}

type stateFilter struct {
	badge
	Count int
}

func proxiesPage(v *view) any {
	rows, terms := proxyRows(v), searchTerms(v.Query.Get("q"))
	known := len(rows)
	rows = slices.DeleteFunc(rows, func(r *proxyRow) bool { return !r.matches(terms) })
	found, counts, wanted := len(rows), map[string]int{}, v.Query.Get("state")
	for _, r := range rows {
		counts[r.State.Label]++
	}

	counts[stateAvailable.Label] += counts[stateCooldown.Label] + counts[stateLastChoice.Label] + counts[stateBudgetSpent.Label]
	var filters []stateFilter
	for _, state := range []badge{
		stateAvailable, stateCooldown, stateLastChoice, stateBudgetSpent,
		stateUnhealthy, stateFailed, stateStarting, stateCordoned, stateDraining,
	} {
		if counts[state.Label] > 0 || strings.EqualFold(state.Label, wanted) {
			filters = append(filters, stateFilter{state, counts[state.Label]})
		}
	}

	rows = slices.DeleteFunc(rows, func(r *proxyRow) bool { return !r.inState(wanted) })
	sortProxies(rows, v.Query.Get("sort"))
	rows = exactFirst(rows, terms)
	return map[string]any{
		"Known":   known,
		"Found":   found,
		"Filters": filters,
		"Page":    pageOf(v, "page", rows, rowsPerPage),
	}
}

// sortProxies sorts by a column, downwards if its name has a minus in front, and then by namespace
// and name.
func sortProxies(rows []*proxyRow, order string) {
	column, down := strings.CutPrefix(order, "-")
	compare := map[string]func(a, b *proxyRow) int{
		"name":      func(a, b *proxyRow) int { return cmp.Compare(a.Name, b.Name) },
		"state":     func(a, b *proxyRow) int { return cmp.Compare(a.State.Label, b.State.Label) },
		"exit":      func(a, b *proxyRow) int { return cmp.Compare(a.ExitAddress, b.ExitAddress) },
		"tier":      func(a, b *proxyRow) int { return cmp.Compare(a.Tier, b.Tier) },
		"latency":   func(a, b *proxyRow) int { return cmp.Compare(a.Latency, b.Latency) },
		"leases":    func(a, b *proxyRow) int { return cmp.Compare(a.ActiveLeases, b.ActiveLeases) },
		"open":      func(a, b *proxyRow) int { return cmp.Compare(a.OpenConnections, b.OpenConnections) },
		"bytes":     func(a, b *proxyRow) int { return cmp.Compare(a.Bytes(), b.Bytes()) },
		"cooldowns": func(a, b *proxyRow) int { return cmp.Compare(len(a.Sites()), len(b.Sites())) },
	}[column]
	if compare == nil {
		return
	}

	slices.SortFunc(rows, func(a, b *proxyRow) int {
		if down {
			return cmp.Or(compare(b, a), cmp.Compare(a.Key, b.Key))
		}
		return cmp.Or(compare(a, b), cmp.Compare(a.Key, b.Key))
	})
}
