package teams

import (
	"context"
	"encoding/pem"
	"errors"
	"maps"
	"net/url"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/through"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
)

const gatewayToken = "the-token-of-the-gateways"

func block(kind, content string) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: []byte(content)}))
}

var roots, oldCA, newCA = block("CERTIFICATE", "root"), block("CERTIFICATE", "old"), block("CERTIFICATE", "new")

// cluster is a Publisher on a real API server, with the empty objects of two teams.
type cluster struct {
	*rig
	c          client.Client
	shop, news string
	ca         atomic.Pointer[string]
	// rounds counts how often the Publisher has begun to check the objects.
	rounds  atomic.Int64
	patches atomic.Int64
	// deniedIn is the namespace in which a webhook denies each patch, and quotes it.
	deniedIn atomic.Pointer[string]
}

func newCluster(t *testing.T) *cluster {
	c, err := client.New(controlplane.Config(t), client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	k := &cluster{rig: newRig(t, "[]", "[]"), c: c}
	k.ca.Store(new(oldCA))
	k.deniedIn.Store(new(""))

	for _, name := range []*string{&k.shop, &k.news} {
		ns := &corev1.Namespace{GenerateName: "team-"}
		k.must(c.Create(t.Context(), ns))
		*name = ns.Name
		k.createObjects(ns.Name)
	}

	k.run((&Publisher{
		Roster: k.Roster, Live: c, Writer: writer{c, k}, Clock: k.clock, Log: k.logger(),
		Gateway: &url.URL{Scheme: "http", Host: "gateway.system.svc:3128"}, GatewayToken: gatewayToken, Roots: []byte(roots),
		InspectionCA: func() []byte {
			k.rounds.Add(1)
			return []byte(*k.ca.Load())
		},
	}).Start)
	return k
}

type writer struct {
	client.Writer
	k *cluster
}

func (w writer) Patch(ctx context.Context, o client.Object, patch client.Patch, opts ...client.PatchOption) error {
	w.k.patches.Add(1)
	if o.GetNamespace() == *w.k.deniedIn.Load() {
		data, err := patch.Data(o)
		return errors.Join(err, apierrors.NewBadRequest("denied: "+string(data)))
	}
	return w.Writer.Patch(ctx, o, patch, opts...)
}

func objectsIn(namespace string) (*corev1.Secret, *corev1.ConfigMap) {
	return &corev1.Secret{Namespace: namespace, Name: objectName}, &corev1.ConfigMap{Namespace: namespace, Name: objectName}
}

func (k *cluster) createObjects(namespace string) {
	secret, configMap := objectsIn(namespace)
	k.must(errors.Join(k.c.Create(k.Context(), secret), k.c.Create(k.Context(), configMap)))
}

// data returns the keys of both objects.
func (k *cluster) data(namespace string) map[string]string {
	secret, configMap := objectsIn(namespace)
	name := client.ObjectKeyFromObject(secret)
	k.must(errors.Join(k.c.Get(k.Context(), name, secret), k.c.Get(k.Context(), name, configMap)))

	data := map[string]string{}
	maps.Copy(data, configMap.Data)
	for name, value := range secret.Data {
		data[name] = string(value)
	}
	return data
}

func (k *cluster) awaitToken(namespace string, generation int32) map[string]string {
	k.Helper()
	k.until("the Secret has the token", func() bool { return k.data(namespace)["DISCOVERY_TOKEN"] == tokenOf(namespace, generation) })
	return k.data(namespace)
}

// awaitRound waits until the Publisher has checked every object once more.
func (k *cluster) awaitRound() {
	before := k.rounds.Load()
	k.until("another round", func() bool { return k.rounds.Load() >= before+2 })
}

func TestPublisher_GivesACrawlerTheVariablesOfEpxRun(t *testing.T) {
	k := newCluster(t)
	k.setTeams("[{namespace: " + k.shop + ", noProxy: [results.example]}, {namespace: " + k.news + ", inspect: false}]")
	got, token := k.awaitToken(k.shop, 1), tokenOf(k.shop, 1)

	proxy := url.URL{
		Scheme: "http", Host: "gateway.system.svc:3128",
		User: url.UserPassword(k.shop+",inspect", server.GatewayPassword(gatewayToken, token)),
	}
	want, _ := through.Environment{Proxy: proxy.String()}.Variables()
	const direct, bundle = "localhost,127.0.0.1,api.system.svc,results.example", "/etc/egress-proxies/ca.crt"
	maps.Copy(want, map[string]string{
		"EGRESS_API": "http://api.system.svc:8090", "DISCOVERY_TOKEN": token, "no_proxy": direct, "NO_PROXY": direct,
		"EGRESS_CA_FILE": bundle, "SSL_CERT_FILE": bundle, "CURL_CA_BUNDLE": bundle, "REQUESTS_CA_BUNDLE": bundle,
		"GIT_SSL_CAINFO": bundle, "NODE_EXTRA_CA_CERTS": bundle,
		"EGRESS_INSPECTION_CA_FILE": "/etc/egress-proxies/inspection-ca.crt",
		"ca.crt":                    oldCA + roots, "inspection-ca.crt": oldCA,
	})
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
	if proxy := k.awaitToken(k.news, 1)["https_proxy"]; !strings.HasPrefix(proxy, "http://"+k.news+":") {
		t.Errorf("without inspection, the proxy is %s", proxy)
	}

	k.awaitRound()
	before := k.patches.Load()
	if k.awaitRound(); k.patches.Load() != before {
		t.Error("objects that are up to date were patched")
	}
}

func TestPublisher_FollowsTheCAAndTheGeneration(t *testing.T) {
	k := newCluster(t)
	k.setTeams("[{namespace: " + k.shop + "}]")
	k.awaitToken(k.shop, 1)

	k.ca.Store(new(newCA + oldCA))
	k.until("the bundle has both CAs", func() bool { return k.data(k.shop)["ca.crt"] == newCA+oldCA+roots })

	k.ca.Store(new(""))
	k.setTeams("[{namespace: " + k.shop + ", generation: 2}]")
	k.awaitToken(k.shop, 2)
	k.until("nothing asks for inspection without a CA", func() bool {
		data := k.data(k.shop)
		return data["ca.crt"] == roots && !strings.Contains(data["https_proxy"], "inspect")
	})
}

func TestPublisher_AddsTheCAOfTheAPIButNoKey(t *testing.T) {
	k := newCluster(t)
	apiCA := block("CERTIFICATE", "api")
	file := k.write("api.crt", block("PRIVATE KEY", "key")+strings.TrimSpace(apiCA))
	k.write("teams.yaml", "{objectName: "+objectName+", api: 'https://api.example', apiCAFile: "+file+", teams: [{namespace: "+k.shop+"}]}")

	if got := k.awaitToken(k.shop, 1); got["ca.crt"] != oldCA+apiCA+roots || got["NO_PROXY"] != "localhost,127.0.0.1,api.example:443" {
		t.Errorf("the objects have %q", got)
	}
}

func TestPublisher_RestoresTheSameDataAndTrustsNoneOfIt(t *testing.T) {
	k := newCluster(t)
	k.setTeams("[{namespace: " + k.shop + "}]")
	want := k.awaitToken(k.shop, 1)
	secret, configMap := objectsIn(k.shop)

	k.must(errors.Join(k.c.Delete(t.Context(), secret), k.c.Delete(t.Context(), configMap)))
	k.awaitRound()
	if !strings.Contains(k.log(), "it does not exist") {
		t.Errorf("the log does not report the missing objects:\n%s", k.log())
	}
	k.createObjects(k.shop)
	k.until("the pruned objects are as before", func() bool { return maps.Equal(k.data(k.shop), want) })

	const chosen = "a-token-that-the-team-has-chosen"
	secret.StringData = map[string]string{"DISCOVERY_TOKEN": chosen, "OWN": "kept"}
	k.must(k.c.Update(t.Context(), secret))
	want["OWN"] = "kept"
	k.until("the edited Secret is repaired", func() bool { return maps.Equal(k.data(k.shop), want) })
	if k.nameOf(chosen) != "" {
		t.Error("the token from the Secret works")
	}
}

func TestPublisher_ADeniedTeamStopsNoOtherAndLeaksNothing(t *testing.T) {
	k := newCluster(t)
	k.deniedIn.Store(&k.shop)
	k.setTeams("[{namespace: " + k.shop + "}, {namespace: " + k.news + "}]")
	k.awaitToken(k.news, 1)

	k.awaitRound()
	if log := k.log(); strings.Count(log, "responded with 400 BadRequest") != 2 || strings.Contains(log, "DISCOVERY_TOKEN") {
		t.Errorf("the log must report each object once, without the patch:\n%s", log)
	}

	k.deniedIn.Store(new(""))
	k.awaitToken(k.shop, 1)
}
