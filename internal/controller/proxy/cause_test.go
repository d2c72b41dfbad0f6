package proxy_test

import (
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
)

// fail makes the fake health engine report the instance of p as Unhealthy, with the given symptom
// and message.
func (v *verdicts) fail(p *v1alpha1.Proxy, symptom fleet.Symptom, message string) {
	v.report(p, fleet.Unhealthy, v1alpha1.ReasonTimeout, 0)
	v.mu.Lock()
	defer v.mu.Unlock()
	verdict := v.m[client.ObjectKeyFromObject(p)]
	verdict.Symptom, verdict.Message = symptom, message
	v.m[client.ObjectKeyFromObject(p)] = verdict
}

func readyMessage(p *v1alpha1.Proxy) string {
	return meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionReady).Message
}

func TestTheLikelyCauseFitsTheProviderAndIsWrittenOnce(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		providerType string
		symptom      fleet.Symptom
		says         string
	}{
		{"gcp", fleet.SymptomNoAnswer, "firewall.sourceRanges"},
		{"kvm", fleet.SymptomNoAnswer, "no route to the VM's network"},
		{"kubernetes", fleet.SymptomNoAnswer, "NetworkPolicy"},
		{"kvm", fleet.SymptomRefused, "cloud-init-output.log"},
		{"aws", fleet.SymptomRefused, "get-console-output"},
		{"gcp", fleet.SymptomRefused, "get-serial-port-output"},
		{"hetzner", fleet.SymptomRefused, "root password"},
		{"digitalocean", fleet.SymptomNoTLS, "Recovery Console"},
		{"local", fleet.SymptomRefused, "stateDir"},
		{"local", fleet.SymptomForbidden, "allowDestinations"},
		{"aws", fleet.SymptomForbidden, "a public address"},
	} {
		x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
		x.configure(registry.Handle{Revision: "1", Type: c.providerType})

		// The template contains the same log path as the troubleshooting hint. The hint must not be
		// redacted as a quotation of the template.
		key := x.managed("a", func(p *v1alpha1.Proxy) {
			p.Spec.CloudInit = &v1alpha1.CloudInit{
				Inline: "#cloud-config\noutput: {all: '>> /var/log/cloud-init-output.log'}\n",
			}
		})
		x.health.fail(x.untilRunning(key), c.symptom, "no luck")
		x.pass(key)

		p := x.get(key)
		if got := readyMessage(p); !strings.HasPrefix(got, "no luck; likely cause: ") ||
			!strings.Contains(got, c.says) {
			t.Errorf("%s: the message is %q, want a cause with %q", c.providerType, got, c.says)
		}

		x.watch(key, 2*time.Minute, nil)
		// After a restart, the health engine restores its verdict from the status, so the message
		// already includes the likely cause.
		x.restart()
		x.health.fail(p, fleet.SymptomNone, readyMessage(p))
		x.watch(key, 2*time.Minute, nil)
		if after := x.get(key); after.ResourceVersion != p.ResourceVersion {
			t.Errorf("%s: the status was written again: %+v", c.providerType, after.Status)
		}
	}
}

func TestTheLikelyCauseOutlastsTheInstance(t *testing.T) {
	t.Parallel()
	x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
	x.configure(registry.Handle{Revision: "1", Type: "gcp"})
	key := x.managed("a", replaceAfter(time.Minute))
	x.health.fail(x.untilRunning(key), fleet.SymptomNoAnswer, "no luck")
	x.pass(key)
	x.step(time.Minute)

	p := x.until(key, "the next instance runs", func(p *v1alpha1.Proxy) bool {
		if got := readyMessage(p); strings.Count(got, "sourceRanges") != 1 {
			t.Fatalf("attempt %d: the message is %q", p.Status.Instance.Attempt, got)
		}
		return p.Status.Instance.Attempt == 2 && reason(p) == v1alpha1.ReasonCreated
	})
	x.health.report(p, fleet.Healthy, v1alpha1.ReasonProbeSucceeded, time.Millisecond)
	if p := x.until(key, "Ready", ready); p.Status.PreviousProbeFailure != "" {
		t.Errorf("a Ready Proxy still shows %q", p.Status.PreviousProbeFailure)
	}
}
