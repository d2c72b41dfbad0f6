package crash

import (
	"slices"

	"k8s.io/utils/ptr"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// flow is a series of changes to one Proxy. Each step is taken between two reconciles, as soon as
// its condition holds.
type flow struct {
	name  string
	steps []flowStep
	// least is the minimum number of effects in a normal run. With fewer, the flow would test less
	// than its name says.
	least int
	// restored means that an outdated status is restored, so a second instance may appear for a while.
	restored bool
}

type flowStep struct {
	when func(*world) bool
	do   func(*world)
}

func at(when func(*world) bool, do func(*world)) flowStep { return flowStep{when, do} }

// Conditions.

func always(*world) bool { return true }

func running(attempt int64) func(*world) bool {
	return func(w *world) bool {
		p := w.get()
		return p != nil && p.Status.Instance != nil && p.Status.Instance.Attempt >= attempt && p.Status.IP != ""
	}
}

// recreated reports whether the Proxy has settled after a second creation. That creation may belong
// to the same attempt if a crash hid the result of the first.
func recreated(w *world) bool { return sent("create", 2)(w) && settled(w) }

// sent reports whether the n-th effect of that name has been tried.
func sent(name string, n int) func(*world) bool {
	return func(w *world) bool {
		count := 0
		for _, e := range w.effects {
			if e == name {
				count++
			}
		}
		return count >= n
	}
}

func deposed(w *world) bool { return w.depose == "" }

func both(a, b func(*world) bool) func(*world) bool {
	return func(w *world) bool { return a(w) && b(w) }
}

// asDesired reports whether the instance matches the current spec, and no call in flight could change
// that. It does not require a second creation, because after a crash none may have been needed.
func asDesired(w *world) bool {
	if w.converged() != nil || w.backend.InFlight() > 0 {
		return false
	}
	i := w.backend.Instances()[0]
	return !i.Deleting && provider.SameSpec(i.Marks.Spec, inputOf(w.get(), ""))
}

// asSecretSays reports whether the running instance was created from the Secret's current content.
func asSecretSays(w *world) bool {
	if w.converged() != nil {
		return false
	}
	p := w.get()
	template := w.secrets.held[p.Spec.CloudInit.SecretRef.Name].Data[v1alpha1.DefaultCloudInitKey]
	return provider.SameSpec(w.backend.Instances()[0].Marks.Spec, inputOf(p, string(template)))
}

// inputOf returns the input from which the instance of p must be created.
func inputOf(p *v1alpha1.Proxy, template string) provider.SpecInput {
	at := ptr.Deref(p.Spec.Placement, v1alpha1.Placement{})
	return provider.SpecInput{
		UID: string(p.UID), Port: p.Spec.ListenPort(), Template: template,
		Placement: provider.Placement{Region: at.Region, Zone: at.Zone, MachineType: at.MachineType, Image: at.Image},
	}
}

// Actions.

func toZone(zone string) func(*world) {
	return func(w *world) {
		w.edit(func(p *v1alpha1.Proxy) { p.Spec.Placement = w.backend.placement(zone) })
	}
}

func toPort(port int32) func(*world) {
	return func(w *world) { w.edit(func(p *v1alpha1.Proxy) { p.Spec.Port = new(port) }) }
}

func userData(text string) func(*world) {
	return func(w *world) {
		w.edit(func(p *v1alpha1.Proxy) { p.Spec.CloudInit = &v1alpha1.CloudInit{Inline: text} })
	}
}

func ask(value string) func(*world) {
	return func(w *world) {
		w.edit(func(p *v1alpha1.Proxy) {
			if p.Annotations == nil {
				p.Annotations = map[string]string{}
			}
			p.Annotations[v1alpha1.AnnotationReplace] = value
		})
	}
}

func stopInstance(w *world) {
	if p := w.get(); p != nil {
		w.backend.Stop(p.Status.ProviderID, "")
	}
}

// restoreStatus puts an older status back, as a restore from a backup does.
func restoreStatus(old v1alpha1.ProxyStatus) func(*world) {
	return func(w *world) {
		if p := w.get(); p != nil {
			p.Status = *old.DeepCopy()
			w.must(w.api.Status().Update(w.ctx(), p))
		}
	}
}

func remove(w *world) { w.delete() }

func flows() []flow {
	return []flow{
		{name: "create", least: 7, steps: []flowStep{at(running(1), remove)}},
		{name: "replace", least: 12, steps: []flowStep{at(running(1), toPort(8080)), at(recreated, remove)}},
		{name: "zone edit during create", least: 9, steps: []flowStep{at(sent("create", 1), toZone("zone-b")), at(inZone("zone-b"), remove)}},
		{name: "zone edit during delete", least: 12, steps: []flowStep{
			at(running(1), toPort(8080)), at(sent("delete", 1), toZone("zone-b")), at(inZone("zone-b"), remove),
		}},
		{name: "a to b to a", least: 7, steps: []flowStep{
			at(running(1), toZone("zone-b")), at(sent("delete", 1), toZone("zone-a")), at(asDesired, remove),
		}},
		{name: "delete during create", least: 4, steps: []flowStep{at(sent("create", 1), remove)}},
		{name: "delete before the first pass", least: 0, steps: []flowStep{at(always, remove)}},
		{name: "user-data changed before the create is visible", least: 7, steps: []flowStep{
			at(sent("create", 1), userData("#cloud-config new")), at(settled, remove),
		}},
		{name: "Secret rotation before the create is visible", least: 9, steps: []flowStep{
			at(always, func(w *world) {
				w.keep("user-data", "#cloud-config old")
				w.edit(func(p *v1alpha1.Proxy) {
					p.Spec.CloudInit = &v1alpha1.CloudInit{SecretRef: &v1alpha1.SecretKeyRef{Name: "user-data"}}
				})
			}),
			at(sent("create", 1), func(w *world) { w.keep("user-data", "#cloud-config new") }),
			at(asSecretSays, remove),
		}},
		{name: "loss of leadership in the middle of a create", least: 6, steps: []flowStep{
			at(always, func(w *world) { w.depose = "create" }), at(both(deposed, settled), remove),
		}},
		{name: "loss of leadership in the middle of a delete", least: 12, steps: []flowStep{
			at(running(1), func(w *world) { w.depose = "delete"; toPort(8080)(w) }), at(both(deposed, recreated), remove),
		}},
		{name: "replace asked twice", least: 12, steps: []flowStep{
			at(running(1), ask("1")), at(sent("delete", 1), ask("2")), at(recreated, remove),
		}},
		{name: "the instance stops by itself", least: 12, steps: []flowStep{at(running(1), stopInstance), at(recreated, remove)}},
		{name: "restore of an empty status", least: 8, restored: true, steps: []flowStep{
			at(running(1), restoreStatus(v1alpha1.ProxyStatus{})), at(settled, remove),
		}},
		{name: "restore of an older status", least: 12, restored: true, steps: func() []flowStep {
			var old v1alpha1.ProxyStatus
			return []flowStep{
				at(running(1), func(w *world) { old = *w.get().Status.DeepCopy(); toPort(8080)(w) }),
				at(recreated, func(w *world) { restoreStatus(old)(w) }),
				at(settled, remove),
			}
		}()},
	}
}

// settled reports whether a creation was sent, and the only instance is the one in the status and
// is provisioned.
func settled(w *world) bool { return w.converged() == nil && slices.Contains(w.effects, "create") }

func inZone(zone string) func(*world) bool {
	return func(w *world) bool {
		p := w.get()
		if w.backend.id("zone-a", "") == w.backend.id("zone-b", "") && !asDesired(w) {
			return false // The ID does not name the zone, so only the spec hash shows it.
		}
		return p != nil && p.Status.IP != "" && p.Status.ProviderID == w.backend.id(zone, instanceName(p))
	}
}
