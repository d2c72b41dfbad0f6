package operator

import (
	"cmp"
	"context"
	"encoding/json"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	registrationv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// overrideFields is an admission handler that sets one field of a Proxy's health check, and its cap.
func overrideFields(_ context.Context, r admission.Request) admission.Response {
	var p v1alpha1.Proxy
	if err := json.Unmarshal(r.Object.Raw, &p); err != nil {
		return admission.Errored(http.StatusBadRequest, err)
	}
	p.Spec.HealthCheck = cmp.Or(p.Spec.HealthCheck, &v1alpha1.HealthCheck{})
	p.Spec.HealthCheck.FailureThreshold = new(int32(5))
	p.Spec.MaxConcurrentLeases = new(int32(7))

	changed, err := json.Marshal(&p)
	if err != nil {
		return admission.Errored(http.StatusInternalServerError, err)
	}
	return admission.PatchResponseFromRaw(r.Object.Raw, changed)
}

// registerWebhook has the API server send the world's Proxies through overrideFields, and waits
// until it does.
func (w *world) registerWebhook() {
	w.Helper()
	server := httptest.NewTLSServer(&admission.Webhook{Handler: admission.HandlerFunc(overrideFields)})
	w.Cleanup(server.Close)

	configuration := &registrationv1.MutatingWebhookConfiguration{
		Name: w.ns,
		Webhooks: []registrationv1.MutatingWebhook{{
			Name: "proxies.policy.example.com",
			ClientConfig: registrationv1.WebhookClientConfig{
				URL:      &server.URL,
				CABundle: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}),
			},
			Rules: []registrationv1.RuleWithOperations{{
				Operations: []registrationv1.OperationType{registrationv1.Create, registrationv1.Update},
				APIGroups:  []string{v1alpha1.Group}, APIVersions: []string{"*"}, Resources: []string{"proxies"},
			}},
			NamespaceSelector:       &metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelMetadataName: w.ns}},
			SideEffects:             new(registrationv1.SideEffectClassNone),
			AdmissionReviewVersions: []string{"v1"},
		}},
	}

	fatal(w.T, w.c.Create(w.Context(), configuration))
	w.Cleanup(func() { fatal(w.T, w.c.Delete(context.Background(), configuration)) })

	eventually.True(w.T, "the webhook is active", func() bool {
		p := w.proxy("dry-run")
		p.Spec = w.localProxy()
		fatal(w.T, w.c.Create(w.Context(), p, client.DryRunAll))
		return p.Spec.LeaseCap() == 7
	})
}

func TestPool_ReplacesNoMemberForWhatAdmissionChanges(t *testing.T) {
	x := newCrawl(t, 185, 0, nil)
	x.registerWebhook()
	pool := x.createPool(`{replicas: 3, rotation: {maxPerHour: 1}}`)

	// await waits until every member has been changed by admission and meets a condition, and
	// checks how many members the pool has ever created.
	await := func(what string, created int64, met func(*v1alpha1.Proxy) bool) {
		t.Helper()
		x.awaitPool(pool, what, func(members []v1alpha1.Proxy) bool {
			return !slices.ContainsFunc(members, func(p v1alpha1.Proxy) bool { return p.Spec.Probe().FailureThreshold != 5 || !met(&p) })
		})
		if pool.Status.LastOrdinal != created {
			t.Fatalf("when the pool %s, it has created %d members, want %d", what, pool.Status.LastOrdinal, created)
		}
	}

	// stopEarlierRelease stops the operator, and removes the hashes that earlier releases did not
	// record.
	stopEarlierRelease := func() {
		t.Helper()
		x.operator.kill(t)
		for _, p := range x.members() {
			fatal(t, x.c.Patch(t.Context(), &p, mergePatch(`{"metadata":{"annotations":{"crawl.example.com/pool-check-hash":null,"crawl.example.com/pool-fields-hash":null}}}`)))
		}
	}

	recorded := func(p *v1alpha1.Proxy) bool { return p.Annotations[v1alpha1.AnnotationPoolCheckHash] != "" }
	await("has started", 3, recorded)

	stopEarlierRelease()
	x.operator = x.startOperatorAndWait()
	await("has been upgraded", 3, recorded)

	stopEarlierRelease()
	fatal(t, x.c.Patch(t.Context(), pool, mergePatch(`{"spec":{"template":{"spec":{"tier":2,"healthCheck":{"expectedStatus":204}}}}}`)))
	x.operator = x.startOperatorAndWait()
	await("follows a change across an upgrade", 4, func(p *v1alpha1.Proxy) bool { return p.Spec.Tier == 2 && p.Spec.Probe().ExpectedStatus == 204 })
	x.deletePool(pool)
}
