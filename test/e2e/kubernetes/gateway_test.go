//go:build e2e

package kubernetes

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const (
	gatewayDeployment = "egress-proxies-gateway"
	gatewayToken      = "e2e-gateway-token-7b20e4"
)

// resolveAPI lets the gateway's Pods resolve the name of the API's Service, because the cluster of
// hack/cluster has no DNS.
func (c *cluster) resolveAPI(ctx context.Context, gateway *unstructured.Unstructured) error {
	api := &corev1.Service{}
	if err := c.client.Get(ctx, client.ObjectKey{Namespace: operatorNamespace, Name: "egress-proxies-discovery"}, api); err != nil {
		return err
	}
	alias := map[string]any{"ip": api.Spec.ClusterIP, "hostnames": []any{api.Name + "." + api.Namespace + ".svc"}}
	return unstructured.SetNestedSlice(gateway.Object, []any{alias}, "spec", "template", "spec", "hostAliases")
}

// TestGateway_RotatesAndKeepsSessionsAcrossReplicas fetches through both gateway Pods with the
// credentials from /v1/access.
func TestGateway_RotatesAndKeepsSessionsAcrossReplicas(t *testing.T) {
	f := newFleet(t)
	f.proxy("a")
	f.proxy("b")
	exits := map[string]bool{}
	for _, name := range []string{"a", "b"} {
		p, _ := f.waitReady(name, 1)
		exits[f.pod(p).Status.PodIP] = true
	}

	var access struct{ URL, Username, Password string }
	f.callAPI(http.MethodGet, "/v1/access", &access)
	if want := "http://" + gatewayDeployment + "." + operatorNamespace + ".svc:3128"; access.URL != want {
		t.Errorf("/v1/access advertises %q, want %q", access.URL, want)
	}

	// exitsOf returns the addresses that the website sees in two plain and two TLS requests through
	// each of the gateways.
	exitsOf := func(parameters string, gateways ...corev1.Pod) (map[string]bool, error) {
		seen := map[string]bool{}
		for _, pod := range gateways {
			user := url.UserPassword(access.Username+",namespace="+f.namespace+parameters, access.Password)
			browser := f.browser(http.ProxyURL(&url.URL{Scheme: "http", Host: pod.Status.PodIP + ":3128", User: user}))
			for _, site := range []string{f.site(), f.site(), f.secure(), f.secure()} {
				status, echo, err := f.fetch(browser, site)
				exit, _, _ := net.SplitHostPort(echo.From)
				if err != nil || status != http.StatusOK || !exits[exit] {
					return nil, fmt.Errorf("%s through %s: status %d from exit %q: %w", site, pod.Name, status, exit, err)
				}
				seen[exit] = true
			}
		}
		return seen, nil
	}

	pods := f.gateways()
	for _, pod := range pods {
		wait(t, time.Minute, "rotation over both proxies", func() string {
			if seen, err := exitsOf("", pod); len(seen) != 2 {
				return fmt.Sprintf("exits %v: %v", seen, err)
			}
			return ""
		})
	}

	if seen, err := exitsOf(",session=e2e", pods...); len(seen) != 1 {
		t.Fatalf("the session used the exits %v: %v", seen, err)
	}

	f.callAPI(http.MethodDelete, "/v1/sessions/e2e", nil)
	proved(t, "two gateway Pods rotate HTTP and HTTPS requests over two Squid Pods, and a session has the same exit on both")
}

// gateways returns the two gateway Pods.
func (f *fleet) gateways() []corev1.Pod {
	f.t.Helper()
	pods := &corev1.PodList{}
	must(f.t, f.client.List(f.t.Context(), pods, client.InNamespace(operatorNamespace), client.MatchingLabels{"app.kubernetes.io/name": gatewayDeployment}))
	if len(pods.Items) != 2 {
		f.t.Fatalf("there are %d gateway Pods, want 2", len(pods.Items))
	}
	return pods.Items
}

// callAPI sends a request to the leader and decodes the response into out, unless that is nil.
func (f *fleet) callAPI(method, path string, out any) {
	f.t.Helper()
	address, err := f.leader(f.t.Context())
	must(f.t, err)
	req, err := http.NewRequestWithContext(f.t.Context(), method, "http://"+address+path, http.NoBody)
	must(f.t, err)
	req.Header.Set("Authorization", "Bearer "+token)

	resp, err := f.browser(nil).Do(req)
	must(f.t, err)
	defer func() { _ = resp.Body.Close() }()

	if resp.StatusCode/100 != 2 {
		f.t.Fatalf("%s %s: %s", method, path, resp.Status)
	}
	if out != nil {
		must(f.t, json.NewDecoder(resp.Body).Decode(out))
	}
}
