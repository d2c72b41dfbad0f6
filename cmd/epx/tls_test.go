//go:build linux

package main

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/dynamic"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

func TestEncryptedPool_ServesThroughAChangeOfItsCertificate(t *testing.T) {
	tier.Full(t, "it starts an installation of its own")
	t.Parallel()
	u := startDemo(t)
	u.epx("create", "pool", "safe", "--replicas", "2", "--tls")
	members := func() []v1alpha1.Proxy {
		var list v1alpha1.ProxyList
		if err := json.Unmarshal([]byte(u.kubeGet("/apis/crawl.example.com/v1alpha1/proxies?labelSelector="+
			v1alpha1.LabelPool+"%3Dsafe")),
			&list); err != nil {
			t.Fatal(err)
		}
		return list.Items
	}
	first := members()[0].Status
	if first.Scheme != "https" {
		t.Errorf("the scheme is %q", first.Scheme)
	}
	if exit, err := u.exit("http://" + net.JoinHostPort(first.IP, fmt.Sprint(first.Port))); err == nil ||
		strings.Contains(err.Error(), http.StatusText(http.StatusProxyAuthRequired)) {
		t.Errorf("plain HTTP got %q and %v", exit, err)
	}

	gateway := u.epx("url", "--attr", "pool=safe")
	u.mustExit(gateway)
	var generated struct{ Items []json.RawMessage }
	if u.decode(&generated, "create", "pool", "safe", "--tls", "--dry-run"); len(generated.Items) != 1 {
		t.Fatalf("the dry run has %d objects, want only the pool", len(generated.Items))
	}
	secrets := dynamic.NewForConfigOrDie(u.kubeConfig()).Resource(corev1.SchemeGroupVersion.WithResource("secrets")).Namespace("default")
	if err := secrets.Delete(t.Context(), "safe-tls", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	u.decode(&generated, "create", "pool", "safe", "--tls", "--dry-run")
	u.run(string(generated.Items[0]), "apply", "-f", "-").reads(t, 0,
		"applying the Secret safe-tls replaces 2 running proxies")
	eventually.True(t, "all members have the new certificate", func() bool {
		u.mustExit(gateway)
		now := members()
		for _, p := range now {
			if p.Status.Phase != v1alpha1.PhaseReady || p.Status.Instance.Certificate == first.Instance.Certificate {
				return false
			}
		}
		return len(now) == 2
	})

	u.epx("delete", "pool", "safe")
	if secrets := u.kubeGet("/api/v1/secrets"); strings.Contains(secrets, "safe-tls") {
		t.Error("the Secret is left")
	}
	filepath.WalkDir(u.dir, func(path string, _ os.DirEntry, _ error) error {
		if name := filepath.Base(path); strings.HasPrefix(name, "proxy-") && strings.HasSuffix(name, ".pem") {
			t.Errorf("%s is left", path)
		}
		return nil
	})
}
