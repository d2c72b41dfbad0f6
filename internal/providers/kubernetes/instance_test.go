package kubernetes_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"k8s.io/utils/ptr"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
)

func newT(t *testing.T) *world { return newWorld(providertest.Go(t)) }

func expect(t *testing.T, what string, err, class error, reason string) {
	t.Helper()
	if !errors.Is(provider.Class(err), class) || err == nil || provider.Reason(err) != reason {
		t.Errorf("%s = %v (reason %q), want class %q, reason %q", what, err, provider.Reason(err), class, reason)
	}
}

// Every test namespace enforces the restricted Pod Security Standard, so a successful creation also
// shows that the Pod satisfies it.
func TestPodAsTheAPIServerHasIt(t *testing.T) {
	w := newT(t)
	w.realHashCost = true
	w.extra = `
images: {debian: 'example.com/squid:1'}
machineTypes: {small: {requests: {cpu: 100m}, limits: {memory: 96Mi}}}
nodeSelector: {pool: egress}
tolerations: [{key: egress, operator: Exists}]
topologySpreadConstraints: [{topologyKey: kubernetes.io/hostname}]
annotations: {example.com/network: exits}
`

	req := w.guarded()
	req.Port = 80
	req.Placement = provider.Placement{Region: "eu", Zone: "eu-1", MachineType: "small", Image: "debian"}
	ref, _ := w.created(w.provider(), req)
	pod := w.pod(ref.ID)
	spec := pod.Spec
	c := spec.Containers[0]
	yes := func(b *bool) bool { return b != nil && *b }

	for what, ok := range map[string]bool{
		"no token":         spec.AutomountServiceAccountToken != nil && !*spec.AutomountServiceAccountToken,
		"no service links": spec.EnableServiceLinks != nil && !*spec.EnableServiceLinks,
		"short grace":      *spec.TerminationGracePeriodSeconds <= 5,
		"read-only root":   yes(c.SecurityContext.ReadOnlyRootFilesystem),
		"restarts":         spec.RestartPolicy == corev1.RestartPolicyAlways,
		"memory volume": spec.Volumes[0].EmptyDir != nil &&
			spec.Volumes[0].EmptyDir.Medium == corev1.StorageMediumMemory,
		"image":           c.Image == "example.com/squid:1",
		"requests":        c.Resources.Requests.Cpu().String() == "100m",
		"limits":          c.Resources.Limits.Memory().String() == "96Mi",
		"port":            c.Ports[0].ContainerPort == 80,
		"privileged port": len(spec.SecurityContext.Sysctls) == 1,
		"node selector":   spec.NodeSelector["pool"] == "egress",
		"toleration": slices.ContainsFunc(spec.Tolerations, func(t corev1.Toleration) bool {
			return t.Key == "egress"
		}),
		"spread": len(spec.TopologySpreadConstraints) == 1 &&
			len(spec.TopologySpreadConstraints[0].LabelSelector.MatchLabels) > 0,
		"annotation": pod.Annotations["example.com/network"] == "exits",
		"probes": c.ReadinessProbe.TCPSocket != nil &&
			c.LivenessProbe.TCPSocket != nil && c.StartupProbe.TCPSocket != nil,
		"Secret is a folder": slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool {
			return m.Name == "auth" && m.ReadOnly && m.SubPath == ""
		}),
		"owner": len(pod.OwnerReferences) == 2 &&
			pod.OwnerReferences[0].Kind == "Proxy" && string(pod.OwnerReferences[0].UID) == req.UID,
		"owner does not block": pod.OwnerReferences[0].BlockOwnerDeletion == nil,
	} {
		if !ok {
			t.Errorf("%s: not as it should be", what)
		}
	}

	var zones []string
	for _, e := range spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms[0].MatchExpressions {
		zones = append(zones, e.Key+"="+e.Values[0])
	}

	if want := []string{
		"topology.kubernetes.io/region=eu", "topology.kubernetes.io/zone=eu-1",
	}; !slices.Equal(zones, want) {
		t.Errorf("affinity %v", zones)
	}

	text, err := json.Marshal(pod)
	must(t0(t), err)
	if strings.Contains(string(text), "password") || strings.Contains(string(text), "$2b$") {
		t.Errorf("the Pod holds credentials: %s", text)
	}

	secret, err := w.kube.CoreV1().Secrets(w.namespace).Get(t.Context(), req.Name, metav1.GetOptions{})
	must(t0(t), err)
	if got := string(secret.Data["htpasswd"]); !strings.HasPrefix(got, "user:$2b$10$") ||
		strings.Contains(got, "password") || len(secret.Data) != 1 {
		t.Errorf("the Secret holds %q", secret.Data)
	}
}

func t0(t *testing.T) providertest.T { return providertest.Go(t) }

func TestClientsInsteadOfCredentials(t *testing.T) {
	w := newT(t)
	p := w.provider()
	_, err := p.Plan(t.Context(), w.request())
	expect(t, "Plan of an open proxy", err, provider.ErrPermanent, provider.ReasonOpenProxyRefused)
	req := w.request()
	expect(t, "Create of an open proxy", p.Create(t.Context(), req, w.ref(req, 1)),
		provider.ErrPermanent, provider.ReasonOpenProxyRefused)
	w.extra += "allowClients: [10.0.0.0/8]\n"

	p = w.provider()
	ref, _ := w.created(p, req)
	left, _ := w.leftovers(t.Context())
	if len(left) != 1 || !strings.Contains(left[0], "Pod") {
		t.Errorf("there is %v", left)
	}
	if conf := w.pod(ref.ID).Spec.Containers[0].Env[0].Value; !strings.Contains(conf, "http_access deny !clients") ||
		strings.Contains(conf, "auth_param") {
		t.Errorf("the configuration is\n%s", conf)
	}

	expect(t, "UpdateCredentials",
		p.UpdateCredentials(t.Context(), ref, provider.Credentials{Username: "u", Password: "p", Revision: "r"}),
		provider.ErrPermanent,
		provider.ReasonCreatedWithoutCredentials)
}

// A Pod outside its Proxy's namespace must have no owner reference, because the garbage collector
// deletes objects whose owner it cannot find.
func TestOwnerOnlyWhereItCanBeFound(t *testing.T) {
	w := newT(t)
	w.extra = "namespace: " + w.namespace
	p := w.provider()
	req := w.guarded()
	req.Namespace = "crawlers"
	ref := provider.Ref{ID: w.namespace + "/" + req.Name, UID: req.UID, Attempt: 1, RequestedAt: clock{w}.Now()}
	must(t0(t), p.Create(t.Context(), req, ref))

	inst := w.reach(p, ref, provider.StateRunning)
	if inst.Marks.Namespace != "crawlers" {
		t.Errorf("marks %+v", inst.Marks)
	}
	if owners := w.pod(ref.ID).OwnerReferences; !onlyTheNamespace(owners) {
		t.Errorf("a Pod in another namespace has owners %v", owners)
	}

	w.extra = "kubeconfig: /elsewhere\nnamespaces: [" + w.namespace + "]"
	req = w.guarded()
	ref, _ = w.created(w.provider(), req)
	if owners := w.pod(ref.ID).OwnerReferences; !onlyTheNamespace(owners) {
		t.Errorf("a Pod in another cluster has owners %v", owners)
	}
}

func onlyTheNamespace(owners []metav1.OwnerReference) bool {
	return len(owners) == 1 && owners[0].Kind == "Namespace" && owners[0].Controller != nil && *owners[0].Controller
}

// When the API server rejects the Pod, Create deletes the Secret again. If the outcome is
// uncertain, the Secret stays.
func TestCreateLeavesNothingOfWhatIsRefused(t *testing.T) {
	for _, tc := range []struct {
		reason string
		do     func(*http.Request, http.RoundTripper) (*http.Response, error)
		class  error
		left   int
	}{
		{"a webhook's denial", refuse(http.StatusForbidden, "Forbidden",
			"admission webhook \"w\" denied the request: exceeded patience", nil), provider.ErrPermanent, 0},
		{"invalid", refuse(http.StatusUnprocessableEntity, "Invalid", "no", nil), provider.ErrPermanent, 0},
		{
			"an answer that says nothing",
			refuse(http.StatusInternalServerError, "InternalError", "etcd", nil), provider.ErrTransient, 1,
		},
		{"a time-out", refuse(http.StatusGatewayTimeout, "Timeout", "late", nil), provider.ErrTransient, 1},
	} {
		t.Run(tc.reason, func(t *testing.T) {
			w := newT(t)
			p := w.provider()
			w.wire.add(&fault{match: on(http.MethodPost, "pods"), once: true, do: tc.do})
			req := w.guarded()
			expect(t, "Create", p.Create(t.Context(), req, w.ref(req, 1)), tc.class, "")
			if left, _ := w.leftovers(t.Context()); len(left) != tc.left {
				t.Errorf("left: %v", left)
			}
		})
	}
}

// The operator crashes after creating the Secret and before creating the Pod. A repeated Create
// must complete the instance.
func TestCreateIsCompletedAfterACrash(t *testing.T) {
	w := newT(t)
	req := w.guarded()
	ref := w.ref(req, 1)
	ctx, die := context.WithCancel(t.Context())
	w.wire.add(&fault{match: on(http.MethodPost, "pods"), once: true,
		do: func(*http.Request, http.RoundTripper) (*http.Response, error) {
			die()
			return nil, context.Canceled
		}})

	if err := w.provider().Create(ctx, req, ref); err == nil {
		t.Fatal("it succeeded")
	}

	p := w.provider()
	inst, err := p.Get(t.Context(), ref)
	must(t0(t), err)
	if inst.State != provider.StateProvisioning || inst.Identity != "" || inst.Marks != (provider.Marks{}) {
		t.Errorf("within the window it is %+v, want to be asked again", inst)
	}

	// If Create is not repeated in time, the leftover Secret is reported as Terminated.
	inst, err = p.Get(t.Context(), w.old(ref))
	must(t0(t), err)
	if inst.State != provider.StateTerminated || inst.Marks.Attempt != 1 {
		t.Errorf("after the window it is %+v, want to be deleted", inst)
	}

	next := w.ref(req, 2)
	expect(t, "the next attempt before that", p.Create(t.Context(), req, next),
		provider.ErrTransient, provider.ReasonAttemptMismatch)

	// Repeating Create for the same attempt adds the missing Pod.
	must(t0(t), p.Create(t.Context(), req, ref))
	w.reach(p, ref, provider.StateRunning)
}

func TestDeletedPodIsNotTheAttemptAskedFor(t *testing.T) {
	w := newT(t)
	p := w.provider()
	req := w.guarded()
	ref, _ := w.created(p, req)
	must(t0(t), p.Delete(t.Context(), ref))
	expect(t, "Create while it ends", p.Create(t.Context(), req, w.ref(req, 1)), provider.ErrTransient, "")
}

// Create passes its remaining time to the API server as a timeout. Otherwise the server could
// create an object after the operator has concluded that it does not exist.
func TestServerGivesUpWithTheCaller(t *testing.T) {
	w := newT(t)
	p := w.provider()
	var limits []string
	w.wire.add(&fault{match: method(http.MethodPost),
		do: func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
			limits = append(limits, r.URL.Query().Get("timeout"))
			return next.RoundTrip(r)
		}})

	req := w.guarded()
	ref := w.ref(req, 1)
	ref.RequestedAt = ref.RequestedAt.Add(-20 * time.Second)
	must(t0(t), p.Create(t.Context(), req, ref))

	for _, l := range limits {
		if d, err := time.ParseDuration(l); err != nil || d > 10*time.Second || d <= 0 {
			t.Errorf("a time-out of %q", l)
		}
	}

	if len(limits) != 2 {
		t.Errorf("%d creations", len(limits))
	}
}

// The test classifies real errors: from the API server for a user without permissions and for an
// unknown token, and from a server that is down.
func TestRealRefusals(t *testing.T) {
	w := newT(t)
	nobody := rest.CopyConfig(cluster(t))
	nobody.Impersonate = rest.ImpersonationConfig{UserName: "nobody"}
	stranger := rest.AnonymousClientConfig(cluster(t))
	stranger.BearerToken = "unknown"
	down := rest.CopyConfig(cluster(t))
	down.Host = "https://127.0.0.1:1"

	for _, tc := range []struct {
		reason string
		config *rest.Config
		class  error
		why    string
	}{
		{"no rights", nobody, provider.ErrDenied, ""},
		{"an unknown token", stranger, provider.ErrDenied, ""},
		{"nobody there", down, provider.ErrTransient, provider.ReasonUnreachable},
	} {
		p, err := open(w.block(), entry, owner, w.window, tc.config)
		must(t0(t), err)
		req := w.guarded()
		ref := w.ref(req, 1)
		_, err = p.Get(t.Context(), w.old(ref))
		expect(t, tc.reason+": Get", err, tc.class, tc.why)
		expect(t, tc.reason+": Create", p.Create(t.Context(), req, ref), tc.class, tc.why)
		expect(t, tc.reason+": Delete", p.Delete(t.Context(), ref), tc.class, tc.why)

		_, err = p.ListByTag(t.Context())
		expect(t, tc.reason+": ListByTag", err, tc.class, tc.why)
		again := err.Error()
		if _, err = p.ListByTag(t.Context()); err.Error() != again {
			t.Errorf("%s: two texts for one thing:\n%s\n%v", tc.reason, again, err)
		}
		must(t0(t), p.Close())
	}
}

// A real Pod Security admission denial is a permanent error, and Create deletes the Secret again.
func TestPodSecurityDenialIsPermanent(t *testing.T) {
	w := newT(t)
	p := w.provider()
	w.wire.add(&fault{match: on(http.MethodPost, "pods"), once: true,
		do: func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
			_, err := w.kube.CoreV1().Pods(w.namespace).Create(r.Context(), &corev1.Pod{
				Name: "loose",
				Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "c", Image: "i"}}},
			}, metav1.CreateOptions{})

			var status apierrors.APIStatus
			if !errors.As(err, &status) {
				return nil, fmt.Errorf("admitted: %w", err)
			}
			return refuse(int(status.Status().Code), string(status.Status().Reason), status.Status().Message, nil)(r,
				next)
		}})

	req := w.guarded()
	err := p.Create(t.Context(), req, w.ref(req, 1))
	expect(t, "Create", err, provider.ErrPermanent, "")
	if !strings.Contains(err.Error(), "violates PodSecurity") {
		t.Errorf("it says %v", err)
	}
	if left, _ := w.leftovers(t.Context()); len(left) > 0 {
		t.Errorf("left: %v", left)
	}
}

func TestPod_UserIDs(t *testing.T) {
	w := newT(t)
	const omitted = -1
	for config, want := range map[string]int64{
		"": 13, "runAsUser: 1000680000": 1000680000, "omitUserIDs: true": omitted,
	} {
		w.extra = config
		ref, _ := w.created(w.provider(), w.guarded())
		got := w.pod(ref.ID).Spec.SecurityContext
		for _, id := range []*int64{got.RunAsUser, got.RunAsGroup, got.FSGroup} {
			if ptr.Deref(id, omitted) != want {
				t.Errorf("with %q, the security context is %v", config, got)
			}
		}
	}

	for _, id := range []string{"0", "-1", "4294967309"} {
		if _, err := open("runAsUser: "+id, entry, owner, w.window, w.config); err == nil {
			t.Errorf("runAsUser %s is accepted", id)
		}
	}
}
