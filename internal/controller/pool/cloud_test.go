package pool

import (
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

const bootTime, drainTime = 30 * time.Second, 20 * time.Second

// cloud gives Proxies instances and a status, as the Proxy controller and a backend would. The image
// "bad" and the probe URL http://bad/ fail their probes, and the provider "missing" is not configured.
type cloud struct {
	// instances has the zone of each instance, and quota how many a zone allows.
	instances map[types.UID]string
	quota     map[string]int
	// detail ends the message of each condition.
	detail string
	// exit returns the exit of the n-th instance.
	exit     func(n int) string
	launched int
	// broken are the Proxies that fail their probes, and drifted those whose instance no longer
	// matches their spec.
	broken, drifted map[string]bool
	cannotDelete    bool
	// probesPaused keeps Proxies that are not Ready from becoming so.
	probesPaused  bool
	secretMissing bool
	// installation is the operator's ID, and owners has the ID on each instance.
	installation string
	owners       map[types.UID]string
	// unreachable keeps the operator from looking up instances.
	unreachable bool
}

func newCloud() cloud {
	return cloud{
		instances: map[types.UID]string{}, quota: map[string]int{},
		broken: map[string]bool{}, drifted: map[string]bool{},
		installation: settings.Installation, owners: map[types.UID]string{},
		exit: func(n int) string { return fmt.Sprintf("10.%d.%d.%d", n>>16, n>>8&255, n&255) },
	}
}

func placeOf(p *v1alpha1.Proxy) v1alpha1.Placement {
	return ptr.Deref(p.Spec.Placement, v1alpha1.Placement{})
}

func (w *world) advanceCloud() {
	if w.unreachable {
		return
	}

	used := map[string]int{}
	for _, zone := range w.instances {
		used[zone]++
	}

	var changing []string
	for name, p := range w.proxies {
		if !isReady(p) || w.failsProbes(p) || w.drifted[name] || p.Status.Instance.ObservedBy != w.installation {
			changing = append(changing, name)
		}
	}

	slices.Sort(changing)
	for _, name := range changing {
		if p := w.proxies[name]; p.DeletionTimestamp == nil {
			w.change(name, func(p *v1alpha1.Proxy) { w.provision(p, used) })
		} else if _, exists := w.instances[p.UID]; !exists ||
			!w.cannotDelete && w.clock.Since(p.DeletionTimestamp.Time) >= drainTime {
			if w.owners[p.UID] == w.installation {
				delete(w.instances, p.UID)
			}
			delete(w.proxies, name)
			w.store.Remove(types.NamespacedName{Namespace: p.Namespace, Name: name}, string(p.UID))
		}
	}
}

func (c *cloud) failsProbes(p *v1alpha1.Proxy) bool {
	return c.broken[p.Name] || placeOf(p).Image == "bad" || p.Spec.Probe().URL == "http://bad/"
}

func (w *world) provision(p *v1alpha1.Proxy, used map[string]int) {
	st, zone, now := &p.Status, placeOf(p).Zone, w.clock.Now()
	set := func(is bool, reason string, kinds ...string) {
		for _, kind := range kinds {
			meta.SetStatusCondition(&st.Conditions, metav1.Condition{
				Type: kind, Status: map[bool]metav1.ConditionStatus{true: "True", false: "False"}[is],
				Reason: reason, Message: "simulated" + w.detail, LastTransitionTime: metav1.NewTime(now),
			})
		}
	}
	if rec := st.Instance; rec != nil {
		rec.ObservedBy = w.installation
		if owner := w.owners[p.UID]; owner != w.installation {
			rec.OtherInstallation = owner
			set(false, v1alpha1.ReasonConflict, v1alpha1.ConditionProvisioned, v1alpha1.ConditionReady)
			return
		}
		rec.OtherInstallation = ""
	}

	switch limit, limited := w.quota[zone]; {
	case w.secretMissing:
		set(false, v1alpha1.ReasonAuthError, v1alpha1.ConditionProvisioned, v1alpha1.ConditionReady)
	case p.Spec.Provider == "missing":
		set(false, v1alpha1.ReasonProviderNotConfigured, v1alpha1.ConditionProvisioned, v1alpha1.ConditionReady)
	case st.Instance == nil && limited && used[zone] >= limit:
		set(false, v1alpha1.ReasonQuotaExceeded, v1alpha1.ConditionProvisioned, v1alpha1.ConditionReady)
	case st.Instance == nil:
		used[zone]++
		w.instances[p.UID], st.Instance = zone, &v1alpha1.InstanceRecord{
			Attempt: 1, RequestedAt: metav1.NewMicroTime(now), ObservedBy: w.installation,
		}
		w.owners[p.UID] = w.installation
		set(false, v1alpha1.ReasonProvisioning, v1alpha1.ConditionProvisioned, v1alpha1.ConditionReady)
	case now.Sub(st.Instance.RequestedAt.Time) >= bootTime:
		if st.IP == "" {
			w.launched++
			st.IP, st.Port, st.ExitAddress = string(p.UID), 3128, w.exit(w.launched)
		}
		set(true,
			map[bool]string{true: v1alpha1.ReasonOutdated, false: v1alpha1.ReasonCreated}[w.drifted[p.Name]],
			v1alpha1.ConditionProvisioned)
		if w.probesPaused && !isReady(p) {
			set(false, v1alpha1.ReasonProbesPaused, v1alpha1.ConditionHealthy, v1alpha1.ConditionReady)
			return
		}
		if w.failsProbes(p) {
			set(false, v1alpha1.ReasonDialFailed, v1alpha1.ConditionHealthy, v1alpha1.ConditionReady)
			return
		}
		if set(true, v1alpha1.ReasonReady, v1alpha1.ConditionHealthy,
			v1alpha1.ConditionReady); st.FirstReadyTime == nil {
			st.FirstReadyTime = new(metav1.NewMicroTime(now))
		}
	}
}
