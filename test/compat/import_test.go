package compat

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/pflag"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/importer"
)

// imported is a run of epx import and what it created.
type imported struct {
	Arguments []string
	List      string
	Summary   object
	Proxies   []v1alpha1.Proxy
	Secrets   []corev1.Secret
}

// repeat runs the import in a cluster that has the given objects, and returns its summary and the
// objects afterwards.
func (i imported) repeat(t *testing.T, proxies []v1alpha1.Proxy, secrets []corev1.Secret) imported {
	scheme := runtime.NewScheme()
	must(t, corev1.AddToScheme(scheme))
	must(t, v1alpha1.AddToScheme(scheme))
	proxyList, secretList := &v1alpha1.ProxyList{Items: proxies}, &corev1.SecretList{Items: secrets}
	c := fake.NewClientBuilder().WithScheme(scheme).WithLists(proxyList.DeepCopy(), secretList.DeepCopy()).Build()

	var list importer.Import
	flags := pflag.NewFlagSet("import", pflag.ContinueOnError)
	list.Register(flags)
	must(t, flags.Parse(i.Arguments))

	var stdout bytes.Buffer
	must(t, list.Run(t.Context(), importer.Env{
		Kube:   func(context.Context) (client.Client, string, error) { return c, "default", nil },
		Output: "json", Stdin: strings.NewReader(i.List), Stdout: &stdout, Stderr: io.Discard,
	}, flags.Args()))

	var result imported
	must(t, json.Unmarshal(stdout.Bytes(), &result.Summary))
	proxyList, secretList = &v1alpha1.ProxyList{}, &corev1.SecretList{}
	must(t, c.List(t.Context(), proxyList))
	must(t, c.List(t.Context(), secretList))
	result.Proxies, result.Secrets = proxyList.Items, secretList.Items
	return result
}

// identities returns the names, labels and annotations by which later imports and users' scripts
// recognize the objects.
func (i imported) identities() map[string][]map[string]string {
	out := map[string][]map[string]string{}
	for _, p := range i.Proxies {
		out["Proxy "+p.Name] = []map[string]string{p.Labels, p.Annotations}
	}
	for _, s := range i.Secrets {
		out["Secret "+s.Name] = []map[string]string{s.Labels}
	}
	return out
}

func TestImport_KeepsTheNamesAndObjectsOfARelease(t *testing.T) {
	eachRelease(t, "imported.json", func(t *testing.T, r release) {
		stored := decode[imported](t, r.file("imported.json"))
		first := stored.repeat(t, nil, nil)
		if diff := cmp.Diff(stored.identities(), first.identities()); diff != "" {
			t.Errorf("the same list gives other objects (-release +now):\n%s", diff)
		}

		if lost := missing("the summary", stored.Summary, first.Summary); lost != "" {
			t.Error(lost)
		}

		again := stored.repeat(t, stored.Proxies, stored.Secrets)
		if at[float64](again.Summary, "proxies", "unchanged") != float64(len(stored.Proxies)) || len(again.Secrets) != len(stored.Secrets) {
			t.Errorf("importing over the release's objects changes them: %v", again.Summary)
		}
	})
}
