package pool

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// Members store the hash. A different one for the same template would replace them all at an upgrade.
func TestTemplate_HashAndNamesNeverChange(t *testing.T) {
	t.Parallel()
	w := started(t, `{replicas: 1, template: {spec: {port: 8080, placement: {region: r, zone: z, machineType: m, image: i},
	  cloudInit: {secretRef: {name: init}}, auth: {secretRef: {name: login}}}}}`)
	name := w.names(isReady)[0]
	want(t, "name", name, "de-2d6f-1")
	want(t, "hash", w.proxies[name].Labels[v1alpha1.LabelPoolTemplateHash], "f2c38479780213b6")

	w = started(t, `{replicas: 1, template: {spec: {tier: 1, price: {perHour: "0.006"}, healthCheck: {url: "http://good/", interval: 5s}}}}`)
	want(t, "hash of the health check",
		w.proxies[name].Annotations[v1alpha1.AnnotationPoolCheckHash], "17654462927faf3e")
	want(t, "hash of the other fields",
		w.proxies[name].Annotations[v1alpha1.AnnotationPoolFieldsHash], "7c3dc15890b2cd01")
}

func TestRollout_EncryptionReplacesTheMembers(t *testing.T) {
	t.Parallel()
	w := started(t, `{replicas: 1}`)
	w.edit(`template: {spec: {tls: {secretRef: {name: certificate}}}}`)
	w.run(10 * time.Minute)
	want(t, "Ready members", w.names(isReady), []string{"de-2d6f-2"})
	want(t, "Secret", w.proxies["de-2d6f-2"].Spec.TLS.SecretRef.Name, "certificate")
}

func TestRollout_ABadTemplateKeepsEveryReadyMember(t *testing.T) {
	t.Parallel()
	for edit, reason := range map[string]string{
		`placement: {image: bad}`:           v1alpha1.ReasonDialFailed,
		`healthCheck: {url: "http://bad/"}`: v1alpha1.ReasonDialFailed,
		`provider: missing`:                 v1alpha1.ReasonProviderNotConfigured,
	} {
		for _, strategy := range []string{`{}`, `{maxSurge: 2, maxUnavailable: 50%}`} {
			t.Run(edit+strategy, func(t *testing.T) {
				t.Parallel()
				w := started(t, `{replicas: 8, rotation: {maxAge: 1h}, strategy: `+strategy+`}`)
				old := w.names(isReady)
				w.edit(`template: {spec: {` + edit + `}}`)
				w.run(2 * time.Minute)
				w.wantReason(v1alpha1.ConditionUpToDate, v1alpha1.PoolReasonMembersFailing, reason)
				w.run(4 * time.Hour)
				want(t, "Ready members", w.names(isReady), old)
				want(t, "fewest Ready members", w.lowestReady, 8)
				if n := len(w.created); n > 20 {
					t.Errorf("%d members were created from the bad template", n)
				}

				w.edit(`{rotation: null, template: {spec: {provider: cloud, placement: null, healthCheck: null}}}`)
				w.run(time.Minute)
				want(t, "members after the edit was undone", sorted(w.proxies), old)
			})
		}
	}
}

func TestRollout_ChangesInPlaceNeedNoNewMember(t *testing.T) {
	t.Parallel()
	w := started(t,
		`{replicas: 3, template: {metadata: {labels: {team: shop}, annotations: {a: b}}, spec: {attributes: {country: de}}}}`)
	name := w.names(isReady)[0]
	w.change(name, func(p *v1alpha1.Proxy) { p.Labels["own"], p.Spec.Cordoned = "kept", true })
	w.edit(`template: {metadata: {labels: null, annotations: null}, spec: {attributes: null}}`)
	w.edit(`{placements: [{name: renamed}], template: {spec: {port: 3128, maxConcurrentLeases: 2, attributes: {tier: gold}}}}`)
	w.settle()

	p := w.proxies[name]
	want(t, "members created", len(w.created), 0)
	want(t, "attributes", p.Spec.AttributeMap(), map[string]string{"pool": "de", "tier": "gold"})
	want(t, "cap, cordon, labels and annotation", fmt.Sprint(p.Spec.LeaseCap(), p.Spec.Cordoned, []string{
		p.Labels["own"], p.Labels["team"], p.Labels[v1alpha1.LabelPoolPlacement], p.Annotations["a"],
	}),
		"2 true [kept  renamed ]")
}

func TestRollout_TierAndPriceChangeInPlace(t *testing.T) {
	t.Parallel()
	w := started(t, `{replicas: 3, template: {spec: {tier: 1, price: {perHour: "0.006"}}}}`)
	hash := w.proxies[w.names(isReady)[0]].Labels[v1alpha1.LabelPoolTemplateHash]
	for _, step := range []struct{ edit, want string }{
		{`port: null`, fmt.Sprint(1, &v1alpha1.Price{PerHour: "0.006"})},
		{`tier: 2`, fmt.Sprint(2, &v1alpha1.Price{PerHour: "0.006"})},
		{`price: {perGB: "4.5"}`, fmt.Sprint(2, &v1alpha1.Price{PerGB: "4.5", PerHour: "0.006"})},
		{
			`price: {perRequest: "0.01"}`,
			fmt.Sprint(2, &v1alpha1.Price{PerGB: "4.5", PerHour: "0.006", PerRequest: "0.01"}),
		},
		{`tier: 0, price: null`, "0 <nil>"},
	} {
		w.edit(`template: {spec: {` + step.edit + `}}`)
		w.settle()
		want(t, "members that follow "+step.edit, w.count(func(p *v1alpha1.Proxy) bool {
			return fmt.Sprint(p.Spec.Tier, p.Spec.Price) == step.want &&
				p.Labels[v1alpha1.LabelPoolTemplateHash] == hash
		}), 3)
	}
	want(t, "members created", len(w.created), 0)
}

func TestRollout_AHealthCheckIsTriedOnOneNewMember(t *testing.T) {
	t.Parallel()
	w := started(t, `replicas: 8`)
	w.edit(`template: {spec: {healthCheck: {url: "http://good/"}}}`)
	w.settle()
	want(t, "members created", len(w.created), 1)
	want(t, "members with the new check",
		w.count(func(p *v1alpha1.Proxy) bool { return p.Spec.Probe().URL == "http://good/" }), 8)
}

func TestRollout_CorrectingAHealthCheckRepairsTheMembersInPlace(t *testing.T) {
	t.Parallel()
	w := newWorld(t, `{replicas: 3, template: {spec: {healthCheck: {url: "http://bad/"}}}}`)
	w.run(time.Hour)
	w.wantReason(v1alpha1.ConditionReady, v1alpha1.PoolReasonMembersFailing, v1alpha1.ReasonDialFailed)
	w.edit(`template: {spec: {healthCheck: null}}`)
	w.run(time.Minute)
	want(t, "members created and Ready", []int{len(w.created), w.count(isReady)}, []int{3, 3})
}

func TestPool_KeepsShowingWhyAMemberFailedWhileItsReplacementStarts(t *testing.T) {
	t.Parallel()
	w := newWorld(t, `{replicas: 1, template: {spec: {placement: {image: bad}}}}`)
	w.run(2 * bootTime)
	starting := false
	for range 180 {
		w.step(10 * time.Second)
		c := w.condition(v1alpha1.ConditionReady)
		starting = starting || c.Reason == v1alpha1.PoolReasonStarting
		if !strings.Contains(c.Message, "DialFailed: simulated") {
			t.Fatalf("Ready is %s: %s", c.Reason, c.Message)
		}
	}
	want(t, "a replacement was seen starting", starting, true)
}

func TestRollout_ReplacesDriftedMembers(t *testing.T) {
	t.Parallel()
	w := started(t, `{replicas: 4, rotation: {maxPerHour: 1}}`)
	for name := range w.proxies {
		w.drifted[name] = true
	}
	w.run(10 * time.Minute)
	want(t, "deletions", w.deleted, map[string]int{"outdated": 4})
	want(t, "fewest Ready members", w.lowestReady, 4)
}

func TestRollout_AQuotaWithoutRoomNamesMaxUnavailable(t *testing.T) {
	t.Parallel()
	w := started(t, `replicas: 4`)
	w.quota[""] = 4
	w.edit(`template: {spec: {placement: {image: new}}}`)
	w.run(time.Minute)
	w.wantReason(v1alpha1.ConditionUpToDate, v1alpha1.PoolReasonNoRoomToSurge, "maxUnavailable")
	w.run(3 * time.Hour) // the retries become rare, which must not delay the rollout below
	want(t, "fewest Ready members", w.lowestReady, 4)

	w.edit(`strategy: {maxUnavailable: 1}`)
	w.run(10 * time.Minute)
	want(t, "members with the new image", w.count(hasImage("new")), 4)
}
