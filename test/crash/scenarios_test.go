package crash

import (
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
)

// scenario is what happens to one Proxy while two operators manage it. The test's messages call it
// a plot.
type scenario struct {
	name string
	// settled means that the first operator has provisioned the Proxy before the scenario begins.
	settled bool
	steps   []scenarioStep
	// renewed means that the Proxy ends with a different instance.
	renewed bool
	// deleted means that the Proxy is gone in the end.
	deleted bool
	// restored means that an outdated status is restored, so a second instance may appear for a while.
	restored bool
	// overdue allows a process to be paused between its last check and its call, so that calls
	// outlive their deadlines. A second instance with another ID may then exist for a while.
	overdue bool

	// deep lists the backends on which more than one switch or one disruption is explored.
	deep []depth
	// least is the minimum number of schedules. With fewer, the scenario would test less than its
	// name says.
	least int
}

// scenarioStep is one step of a scenario.
type scenarioStep struct {
	name string
	do   func(*world)
	// anytime lets the step happen at any point of the schedule, and not only at the start.
	anytime bool
}

// depth is how far schedules are explored on one kind of backend.
type depth struct {
	kind    providertest.Kind
	delayed bool
	allowed allowance
}

// scenarios returns the scenarios that are short enough to be explored exhaustively.
func scenarios() []scenario {
	gcp, ec2, name := providertest.KindGCP, providertest.KindEC2, providertest.KindName
	two, odd := allowance{switches: 2}, allowance{switches: 1, disruptions: 1}
	return []scenario{
		{name: "create", least: 1300, deep: []depth{{gcp, false, two}, {ec2, false, two}, {name, false, two}, {gcp, false, odd}}},
		{name: "delete during create", deleted: true, steps: []scenarioStep{{"delete", remove, true}}, least: 3000, deep: []depth{{gcp, false, two}}},
		{name: "zone edit during create", steps: []scenarioStep{{"edit the zone", toZone("zone-b"), true}}, least: 1400},
		{name: "zone edit during create, calls outlive their deadline", overdue: true, least: 1400,
			steps: []scenarioStep{{"edit the zone", toZone("zone-b"), true}}},
		{name: "port change", settled: true, renewed: true, steps: []scenarioStep{{"edit the port", toPort(8080), false}}, least: 650,
			deep: []depth{{gcp, false, two}}},
		{name: "zone change", settled: true, renewed: true, steps: []scenarioStep{{"edit the zone", toZone("zone-b"), false}}, least: 650,
			deep: []depth{{name, false, two}}},
		{name: "replace asked", settled: true, renewed: true, steps: []scenarioStep{{"ask for a new instance", ask("1"), false}}, least: 400},
		{name: "the instance stops", settled: true, renewed: true, steps: []scenarioStep{{"the instance stops", stopInstance, false}}, least: 600,
			deep: []depth{{ec2, false, two}}},
		{name: "restore of an empty status", settled: true, restored: true, least: 600,
			steps: []scenarioStep{{"restore an empty status", restoreStatus(v1alpha1.ProxyStatus{}), false}},
			deep:  []depth{{gcp, false, two}, {ec2, false, two}, {name, false, two}, {gcp, false, odd}}},
		{name: "restore of an empty status, then delete", settled: true, restored: true, deleted: true, least: 300,
			steps: []scenarioStep{{"restore an empty status", restoreStatus(v1alpha1.ProxyStatus{}), false}, {"delete", remove, false}},
			deep:  []depth{{gcp, false, two}}},
		{name: "delete", settled: true, deleted: true, steps: []scenarioStep{{"delete", remove, false}}, least: 700,
			deep: []depth{{gcp, false, two}, {ec2, false, two}, {name, false, two}, {gcp, false, odd}}},
	}
}

// longScenarios returns the scenarios that are used only with random schedules.
func longScenarios() []scenario {
	toB, toA := scenarioStep{"edit the zone to b", toZone("zone-b"), true}, scenarioStep{"edit the zone to a", toZone("zone-a"), true}
	port := scenarioStep{"edit the port", toPort(8080), true}
	asked, gone := scenarioStep{"ask for a new instance", ask("1"), true}, scenarioStep{"delete", remove, true}
	stops := scenarioStep{"the instance stops", stopInstance, true}
	return []scenario{
		{name: "zone to b and back", steps: []scenarioStep{toB, toA}},
		{name: "zone to b and back, settled", settled: true, steps: []scenarioStep{toB, toA}},
		{name: "zone to b and back, calls outlive their deadline", settled: true, overdue: true, steps: []scenarioStep{toB, toA}},
		{name: "asked twice", settled: true, steps: []scenarioStep{asked, {"ask for another new instance", ask("2"), true}}},
		{name: "many changes", steps: []scenarioStep{port, toB, asked, stops, toA}},
		{name: "many changes, then delete", settled: true, deleted: true, steps: []scenarioStep{stops, port, toB, asked, gone}},
	}
}

func (p scenario) anytime() bool {
	return slices.ContainsFunc(p.steps, func(s scenarioStep) bool { return s.anytime })
}

// cells returns the cases that are explored exhaustively: one switch or one disruption on each kind of
// backend, and more where the scenario says so. The combinations with the most schedules are left out.
//
// A scenario with anytime steps runs only without delayed effects. Unless it deletes the Proxy, it
// also runs only on the backends that remember the most and the least, KindGCP and KindName. With
// anytime steps or delayed effects, disruptions are explored only on KindName.
func (p scenario) cells() (all []cell) {
	for _, kind := range providertest.Kinds() {
		for _, vis := range delays() {
			delayed := vis.delay > 0
			if p.anytime() && (delayed || kind == providertest.KindEC2 && !p.deleted) {
				continue
			}

			depths := p.deeper(kind, delayed)
			for _, a := range []allowance{{switches: 1}, {disruptions: 1}} {
				if a.disruptions > 0 && kind != providertest.KindName && (p.anytime() || delayed) {
					continue
				}
				if !slices.ContainsFunc(depths, func(d allowance) bool { return d.covers(a) }) {
					depths = append(depths, a)
				}
			}

			for _, a := range depths {
				all = append(all, cell{p, kind, vis, a})
			}
		}
	}
	return all
}

func (p scenario) deeper(kind providertest.Kind, delayed bool) (as []allowance) {
	for _, d := range p.deep {
		if d.kind == kind && d.delayed == delayed {
			as = append(as, d.allowed)
		}
	}
	return as
}
