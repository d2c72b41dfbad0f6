package importer_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

const (
	a = "a.example:1:u:zzz1\n"
	b = "b.example:1:u:zzz1\n"
	// session differs from a only in its password.
	session = "a.example:1:u:zzz2\n"
	key     = "c.example:1:zzzkey:\n"
	open    = "192.0.2.1:1\n"
	all     = a + b + session + key + open
)

func line(entry string) string { return strings.TrimSpace(entry) }

func TestImport_SameListAgainWritesNothing(t *testing.T) {
	w := newWorld(t)
	flags := []string{
		"--attr=team=shop", "--max-concurrent-leases=5", "--probe-url=https://ip.example/",
		"--probe-interval=5m", "--observe-exit", "--prune",
	}
	r := w.run(8, all, flags...)
	if !strings.Contains(r.stdout, "Proxies: 5 created") || strings.Contains(r.stdout+r.stderr, "zzz") {
		t.Errorf("output: %+v", r)
	}
	w.wantState(all, 3)
	want := v1alpha1.ProxySpec{
		Mode:                v1alpha1.ModeExternal,
		Endpoint:            &v1alpha1.Endpoint{Scheme: "http", Host: "192.0.2.1", Port: 1},
		Attributes:          map[string]v1alpha1.AttributeValue{"source": "acme", "team": "shop"},
		MaxConcurrentLeases: new(int32(5)),
		HealthCheck: &v1alpha1.HealthCheck{
			URL: "https://ip.example/", Interval: v1alpha1.NewDuration(5 * time.Minute), ObserveExit: true,
		},
	}
	if diff := cmp.Diff(want, w.proxies()[line(open)].Spec); diff != "" {
		t.Errorf("spec (-want +got):\n%s", diff)
	}

	w.output = "json"
	r = w.run(0, open+key+session+b+a+a, flags...)
	var summary struct{ Proxies map[string]int }
	if must(t, json.Unmarshal([]byte(r.stdout), &summary)); summary.Proxies["unchanged"] != 5 {
		t.Errorf("summary: %s", r.stdout)
	}
}

func TestImport_ProxiesDoNotDependOnPasswords(t *testing.T) {
	visible := func(list string) map[string]string {
		w := newWorld(t)
		w.run(8, list)
		out := map[string]string{}
		for _, p := range w.proxies() {
			data, _ := json.Marshal([]any{p.Labels, p.Annotations, p.Spec})
			out[p.Name] = string(data)
		}
		return out
	}

	if diff := cmp.Diff(visible(all), visible(strings.ReplaceAll(all, "zzz", "other"))); diff != "" {
		t.Errorf("passwords or API keys can be guessed from this difference:\n%s", diff)
	}
}

func TestImport_KeepsEditsUntilItsOwnValueChanges(t *testing.T) {
	w := newWorld(t)
	flags := []string{
		"--attr=edited=1", "--attr=dropped=1", "--attr=changed=1",
		"--max-concurrent-leases=5", "--probe-interval=1m",
	}
	w.run(2, a, flags...)
	w.edit(line(a), func(p *v1alpha1.Proxy) {
		p.Spec.Cordoned, p.Spec.MaxConcurrentLeases, p.Labels["mine"] = true, new(int32(7)), "yes"
		p.Spec.Attributes["edited"], p.Spec.Attributes["mine"] = "2", "yes"
	})

	w.run(0, a, flags...)
	w.run(1, a, "--attr=edited=1", "--attr=changed=2")
	p := w.proxies()[line(a)]
	want := map[string]string{"source": "acme", "edited": "2", "changed": "2", "mine": "yes"}
	if !p.Spec.Cordoned || p.Spec.LeaseCap() != 7 || p.Labels["mine"] != "yes" ||
		!maps.Equal(p.Spec.AttributeMap(), want) ||
		p.Spec.Probe().Interval != v1alpha1.DefaultProbeInterval {
		t.Errorf("labels %v, spec %+v", p.Labels, p.Spec)
	}
	w.run(0, a, "--attr=edited=1", "--attr=changed=2")
}

func TestImport_KeepsTiersAndPricesUntilItGetsOthers(t *testing.T) {
	w := newWorld(t)
	want := func(entry string, tier int32, price v1alpha1.Price) {
		t.Helper()
		if spec := w.proxies()[line(entry)].Spec; spec.Tier != tier || spec.Price == nil || *spec.Price != price {
			t.Errorf("%s has tier %d and the price %+v, want %d and %+v",
				line(entry), spec.Tier, spec.Price, tier, price)
		}
	}
	w.run(2, a, "--price-per-gb=4", "--price-per-hour=0.01")
	w.run(0, a)
	w.run(1, a+b)
	want(b, 1, v1alpha1.Price{PerGB: "4", PerHour: "0.01"})

	w.edit(line(a), func(p *v1alpha1.Proxy) { p.Spec.Tier = 5 })
	w.run(2, a+b, "--price-per-gb=3")
	want(a, 5, v1alpha1.Price{PerGB: "3", PerHour: "0.01"})
	w.run(2, a+b, "--price-per-gb=0")
	want(b, 0, v1alpha1.Price{PerGB: "0", PerHour: "0.01"})
	w.run(2, a+b, "--tier=2")
	w.run(2, a+b, "--price-per-gb=8")
	want(b, 2, v1alpha1.Price{PerGB: "8", PerHour: "0.01"})
}

func TestImport_NewPasswordReplacesTheOldOnlyWithPrune(t *testing.T) {
	w := newWorld(t)
	w.run(3, a+b)
	w.edit(line(a), func(p *v1alpha1.Proxy) { p.Spec.Cordoned = true })
	rotated := strings.ReplaceAll(a+b, "zzz1", "zzz9")
	w.run(4, rotated, "--prune")
	w.wantState(rotated, 1)
	if !w.proxies()["a.example:1:u:zzz9"].Spec.Cordoned {
		t.Error("the cordon was lost")
	}
	if r := w.run(2, session); !strings.Contains(r.stdout, "not in the list: 2") {
		t.Errorf("output: %s", r.stdout)
	}
	w.wantState(rotated+session, 2)
}

func TestImport_PrunesMoreThanHalfOnlyWithForce(t *testing.T) {
	w := newWorld(t)
	w.run(8, all)
	const added = "d.example:1\n"
	w.try(a+b+added, "--prune").wantFailure(t, 1, "3 of the 5")
	w.wantWrites(0)
	w.try("# empty", "--prune", "--force").wantFailure(t, 2, "no proxies")
	if r := w.run(0, a+b+added, "--prune", "--force", "--dry-run"); strings.Count(r.stdout, "\ndelete ") != 3 ||
		strings.Contains(r.stdout, "zzz") {
		t.Errorf("output: %s", r.stdout)
	}
	w.run(6, a+b+added, "--prune", "--force")
	w.wantState(a+b+added, 1)
}

func TestImport_LeavesTheObjectsOfOthersAlone(t *testing.T) {
	w := newWorld(t)
	must(t, w.execute(a, "-", "--source=other").err)
	w.run(4, a+key)

	// A user takes over a Proxy that still uses a Secret of the source, and a Secret whose name the
	// import would choose.
	w.edit(line(a), func(p *v1alpha1.Proxy) { p.Labels = nil })
	for _, s := range w.secrets() {
		if string(s.Data["username"]) == "zzzkey" {
			delete(s.Labels, labelSource)
			must(t, w.admin.Update(t.Context(), &s))
		}
	}

	must(t, w.admin.Delete(t.Context(), w.proxies()[line(key)]))
	must(t, w.admin.Create(t.Context(), &corev1.Secret{
		Namespace: w.namespace, Name: "acme-list", Labels: map[string]string{labelSource: "acme"},
	}))

	w.run(3, a+key, "--prune")
	w.wantState(a+key, 5)
	w.run(4, open, "--prune", "--force")
	w.wantState(open, 4)
	var left v1alpha1.ProxyList
	if must(t, w.admin.List(t.Context(), &left, client.InNamespace(w.namespace))); len(left.Items) != 3 {
		t.Errorf("got %d Proxies, want one of acme and two of others", len(left.Items))
	}
}

func TestImport_RestoresDeletedSecrets(t *testing.T) {
	w := newWorld(t)
	w.run(8, all)
	must(t, w.admin.DeleteAllOf(t.Context(), &corev1.Secret{}, client.InNamespace(w.namespace)))
	must(t, w.try(session+b+a+key+open).err)
	w.wantState(all, 3)
}

func TestImport_RunningAgainCompletesAnInterruptedRun(t *testing.T) {
	const next, writes = "a.example:1:u:zzz9\nb.example:1:u:zzz9\nd.example:1:v:zzz\n" + open, 8
	for stop := int32(1); stop <= writes; stop++ {
		w := newWorld(t)
		w.run(6, a+b+key+open)
		w.intercept = func(n int32) error {
			if n >= stop {
				return errors.New("killed")
			}
			return nil
		}

		w.try(next, "--prune").wantFailure(t, 1, "run it again")
		w.proxies() // fails if a Proxy lacks its Secret
		w.intercept = nil
		w.run(writes-stop+1, next, "--prune")
		w.wantState(next, 2)
	}
}

func TestImport_ToleratesAConcurrentRunButNotAnotherPassword(t *testing.T) {
	for rival, accepted := range map[string]bool{a: true, session: false} {
		w := newWorld(t)
		other := &world{t: t, namespace: w.namespace, config: controlplane.Config(t)}
		var once sync.Once
		w.intercept = func(int32) (err error) {
			once.Do(func() { err = other.try(rival).err })
			return err
		}

		if r := w.try(a); accepted {
			must(t, r.err)
		} else {
			r.wantFailure(t, 1, "already exists")
		}
		w.wantState(rival, 1)
	}
}

func TestImport_ChecksBeforeTheFirstWrite(t *testing.T) {
	w := newWorld(t)
	w.try(a, "--probe-url=http://ip.example:0/").wantFailure(t, 2, "spec.healthCheck.url")
	w.wantWrites(0)
	w.run(3, a+b)
	w.edit(line(b), func(p *v1alpha1.Proxy) {
		p.Spec.HealthCheck = &v1alpha1.HealthCheck{Timeout: v1alpha1.NewDuration(20 * time.Second)}
	})
	w.try(all, "--probe-interval=5s").wantFailure(t, 2, "timeout")
	w.wantWrites(0)
	w.namespace = "missing"
	w.try(all).wantFailure(t, 1, "not found")
	w.wantWrites(0)
}

func TestImport_LargeListSpansSeveralPages(t *testing.T) {
	tier.Full(t, "it writes 1,200 objects")
	w := newWorld(t)
	var list strings.Builder
	for i := range 600 {
		fmt.Fprintf(&list, "gate.example:1:u:zzz-%d\n", i)
	}
	w.run(1200, list.String())
	w.run(0, list.String(), "--prune")
	w.wantState(list.String(), 600)
}

func TestImport_WarnsAboveTheTestedSize(t *testing.T) {
	const warning = "results in 10001 Proxies, and at most 10000 have been tested"
	w := newWorld(t)
	var list strings.Builder
	for port := range 10_000 {
		fmt.Fprintf(&list, "a.example:%d\n", port+1)
	}

	if r := w.run(0, list.String(), "--dry-run"); strings.Contains(r.stderr, "Warning") {
		t.Errorf("at the limit: %s", r.stderr)
	}

	must(t, w.execute("b.example:1", "-", "--source=other").err)
	if r := w.run(0, list.String(), "--dry-run"); !strings.Contains(r.stderr, warning) {
		t.Errorf("with a Proxy of another source: got %q", r.stderr)
	}
	if r := offline(t, "json", list.String()+"b.example:1", "-", "--dry-run"); !strings.Contains(r.stderr, warning) {
		t.Errorf("without a cluster: got %q", r.stderr)
	}
}

func TestCronJobSample_RefreshesWithItsOwnPermissions(t *testing.T) {
	w := newWorld(t)
	sample, err := os.ReadFile("../../../config/samples/import_cronjob.yaml")
	must(t, err)
	var command []string
	for doc := range strings.SplitSeq(string(sample), "\n---\n") {
		var object unstructured.Unstructured
		must(t, yaml.Unmarshal([]byte(doc), &object))
		object.SetNamespace(w.namespace)
		must(t, w.admin.Create(t.Context(), &object, client.FieldValidation("Strict")))
		if containers, ok, _ := unstructured.NestedSlice(object.Object, "spec",
			"jobTemplate", "spec", "template", "spec", "containers"); ok {
			command, _, _ = unstructured.NestedStringSlice(containers[0].(map[string]any), "command")
		}
	}

	w.config.Impersonate.UserName = "system:serviceaccount:" + w.namespace + ":acme-import"
	refresh := func(list string) error {
		t.Setenv("EGRESS_LIST_URL", serve(t, func(rw http.ResponseWriter, _ *http.Request) { fmt.Fprint(rw, list) }))
		return w.execute("", command[2:]...).err
	}

	// The authorizer learns of the Role with a delay.
	eventually.Succeeds(t, "the first refresh", func() error { return refresh(a + key) })
	must(t, refresh(session+open))
	w.wantState(session+open, 1)
}

func TestImport_RotatingFollowsTheFlagAndKeepsAUsersTemplate(t *testing.T) {
	w := newWorld(t)
	w.run(2, a)
	w.run(2, a+b, "--rotating")
	for entry, p := range w.proxies() {
		if diff := cmp.Diff(&v1alpha1.Rotating{}, p.Spec.Rotating); diff != "" {
			t.Fatalf("spec.rotating of %s (-want +got):\n%s", entry, diff)
		}
	}
	w.run(0, a+b, "--rotating")

	w.edit(line(b), func(p *v1alpha1.Proxy) { p.Spec.Rotating.Username = "{username}-{id}" })
	w.run(2, a+b)
	proxies := w.proxies()
	if proxies[line(a)].Spec.Rotating != nil {
		t.Error("an import without --rotating has kept spec.rotating")
	}
	if proxies[line(b)].Spec.Rotating == nil {
		t.Error("an import without --rotating has removed the user's template")
	}
}
