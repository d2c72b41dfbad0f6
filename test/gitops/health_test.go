package gitops

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fluxcd/cli-utils/pkg/kstatus/status"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/progress"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

const (
	managed  = `provider: local, port: $PORT, $CHECK`
	external = `mode: External, endpoint: {host: 127.0.0.1, port: $SERVER}, $CHECK`
	onePool  = `replicas: 1, template: {spec: {` + managed + `}}`
)

// await waits until kstatus gives o a verdict with that text in its message. Argo CD's check must
// agree with kstatus at every poll.
func (w *world) await(o *unstructured.Unstructured, want status.Status, text string) {
	w.Helper()
	health := map[status.Status]string{status.CurrentStatus: "Healthy", status.InProgressStatus: "Progressing", status.FailedStatus: "Degraded"}
	eventually.Within(eventually.DefaultLimit+progress.Patience).Succeeds(w, fmt.Sprintf("%s %s is %s", o.GetKind(), o.GetName(), want), func() error {
		live := o.DeepCopy()
		w.must(w.c.Get(w.Context(), client.ObjectKeyFromObject(o), live))
		got, err := status.Compute(live)
		w.must(err)

		if argo := w.argoHealth(live); argo != health[got.Status] {
			w.Fatalf("kstatus says %s and Argo CD %s of %v", got.Status, argo, live)
		}
		if got.Status != want || !strings.Contains(got.Message, text) {
			return fmt.Errorf("it is %s with the status %v", got.Status, live.Object["status"])
		}
		return nil
	})
}

// deploy installs or upgrades a chart that has only o, and checks the verdicts of helm --wait,
// kstatus and Argo CD.
func (w *world) deploy(o *unstructured.Unstructured, want status.Status) {
	w.Helper()
	timeout := "2s"
	if want == status.CurrentStatus {
		timeout = "3m"
	}

	err := w.helm("upgrade", "--install", o.GetName(), w.chart(o), "--timeout", timeout)
	if (err == nil) != (want == status.CurrentStatus) {
		w.Fatalf("helm returned %v for %v", err, o)
	}
	w.await(o, want, "")
}

func TestHealth_OfEachKindWhenNewReadyChangingAndBroken(t *testing.T) {
	w := newWorld(t)
	w.must(w.apply(w.object("Site", "first", `hosts: [taken.example]`)))
	objects := []struct{ kind, name, good, changed, broken string }{
		{"ProxyPool", "pool", onePool, `replicas: 2, template: {spec: {` + managed + `}}`, `replicas: 2, template: {spec: {provider: unknown, $CHECK}}`},
		{"Proxy", "proxy", external, external + `, tier: 1`, `mode: External, endpoint: {host: 127.0.189.9, port: $PORT}, $CHECK`},
		{"Site", "site", `hosts: [a.example]`, `hosts: [a.example, taken.example]`, `hosts: [taken.example]`},
		{"Budget", "budget", `period: Day, maxBytes: 1G`, `period: Day, maxBytes: 2G`, `period: Day, maxCost: "1"`},
	}

	for _, o := range objects {
		w.deploy(w.object(o.kind, o.name, o.good), status.InProgressStatus)
	}

	stop := w.startOperator()
	for _, o := range objects {
		w.deploy(w.object(o.kind, o.name, o.good), status.CurrentStatus)
	}

	stop()
	for _, o := range objects {
		w.deploy(w.object(o.kind, o.name, o.changed), status.InProgressStatus)
	}

	w.startOperator()
	for _, o := range objects {
		w.deploy(w.object(o.kind, o.name, o.changed), status.CurrentStatus)
		broken := status.FailedStatus
		// These kinds fail only after a delay that lets the rest of the release be applied.
		if o.kind == "Site" || o.kind == "Budget" {
			broken = status.InProgressStatus
		}
		w.deploy(w.object(o.kind, o.name, o.broken), broken)
		w.deploy(w.object(o.kind, o.name, o.changed), status.CurrentStatus)
	}

	w.deploy(w.object("ProxyPool", "unknown-pool", `replicas: 1, template: {spec: {provider: unknown, $CHECK}}`), status.FailedStatus)
	w.deploy(w.object("Proxy", "unknown-proxy", `provider: unknown, $CHECK`), status.FailedStatus)
	w.deploy(w.object("Proxy", "managed", managed), status.CurrentStatus)
	wrongCheck := strings.Replace(managed, "$CHECK", `healthCheck: {url: "http://127.0.0.1:$SERVER/", expectedStatus: 418}`, 1)
	w.deploy(w.object("Proxy", "managed", wrongCheck), status.InProgressStatus)
	w.deploy(w.object("Proxy", "managed", managed), status.CurrentStatus)
	w.deploy(w.object("Proxy", "managed", managed+`, auth: {secretRef: {name: missing}}`), status.InProgressStatus)
	w.deploy(w.object("ProxyPool", "empty", `replicas: 0, template: {spec: {`+managed+`}}`), status.CurrentStatus)
	w.deploy(w.object("Budget", "spent", `period: Day, maxBytes: "0"`), status.CurrentStatus)
}

func TestHealth_APoolSaysThatItsPortIsTaken(t *testing.T) {
	w := newWorld(t)
	for i := range 4 {
		servers.Listen(t, w.variables.Replace(fmt.Sprintf("127.0.189.%d:$PORT", i+1)))
	}
	w.startOperator()

	pool := w.object("ProxyPool", "pool", onePool)
	w.must(w.apply(pool))
	w.await(pool, status.InProgressStatus, "address already in use")
}

func TestApply_NamesTheRemedyAfterAScale(t *testing.T) {
	w := newWorld(t)
	patch := func(text string) client.Patch { return client.RawPatch(types.MergePatchType, []byte(text)) }
	pool := w.object("ProxyPool", "pool", onePool)
	w.must(w.apply(pool))
	w.must(w.c.SubResource("scale").Patch(t.Context(), pool.DeepCopy(), patch(`{"spec":{"replicas":2}}`)))

	autoscaled := w.object("ProxyPool", "pool", `autoscaling: {maxReplicas: 3}, template: {spec: {`+managed+`}}`)
	if err := w.apply(autoscaled); err == nil || !strings.Contains(err.Error(), "kubectl edit") {
		t.Fatalf("the apply returned %v", err)
	}

	w.must(w.c.Patch(t.Context(), pool, patch(`{"spec":{"replicas":null,"autoscaling":{"maxReplicas":3}}}`)))
	w.must(w.apply(autoscaled))
}

func TestApply_LeavesTheSizeToAScalerOnceThatHasChangedIt(t *testing.T) {
	w := newWorld(t)
	withoutSize := w.object("ProxyPool", "pool", `template: {spec: {`+managed+`}}`)
	if w.apply(withoutSize) == nil {
		t.Fatal("a new pool without a size was accepted")
	}

	pool := w.object("ProxyPool", "pool", onePool)
	w.must(w.apply(pool))
	if w.apply(withoutSize) == nil {
		t.Fatal("the size was removed before a scaler had changed it")
	}

	w.must(w.c.SubResource("scale").Patch(t.Context(), pool.DeepCopy(), client.RawPatch(types.MergePatchType, []byte(`{"spec":{"replicas":2}}`))))
	w.must(w.apply(withoutSize))
	var stored v1alpha1.ProxyPool
	w.must(w.c.Get(t.Context(), client.ObjectKeyFromObject(pool), &stored))
	if size := stored.Spec.Replicas; size == nil || *size != 2 {
		t.Errorf("the pool has the spec %+v", stored.Spec)
	}
}
