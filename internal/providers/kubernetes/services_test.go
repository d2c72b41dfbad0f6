package kubernetes_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// gkeRule is the line of Squid's configuration that blocks GKE's default Service range.
const gkeRule = "acl refused dst 34.118.224.0/20\n"

func TestCreate_BlocksTheGKEServiceRangeUnlessAllowed(t *testing.T) {
	for extra, want := range map[string]bool{
		"": true, "clusterCIDRs: [198.51.0.0/16]\n": true, "allowDestinations: [34.118.224.0/20]\n": false,
	} {
		w := newT(t)
		w.extra += extra
		req := w.guarded()
		ref := w.ref(req, 1)
		must(w.t, w.provider().Create(t.Context(), req, ref))
		if got := strings.Contains(w.pod(ref.ID).Spec.Containers[0].Env[0].Value, gkeRule); got != want {
			t.Errorf("with %q the range is blocked: %v, want %v", extra, got, want)
		}
	}
}

func TestCheck_WarnsIfTheKubernetesServiceIsNotBlocked(t *testing.T) {
	for _, tc := range []struct{ name, addresses, extra, warnsOf string }{
		{"private", `"10.96.0.1"`, "", ""},
		{"GKE's default", `"34.118.224.1"`, "", ""},
		{"public", `"198.51.0.1"`, "", "198.51.0.1"},
		{"public in the second family", `"10.96.0.1", "2a00:1::1"`, "", "2a00:1::1"},
		{"public and listed", `"198.51.0.1"`, "clusterCIDRs: [198.51.0.0/16]\n", ""},
		{"private but allowed", `"10.96.0.1"`, "allowDestinations: [10.0.0.0/8]\n", "10.96.0.1"},
		{"not an address", `"None"`, "", ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			w := newT(t)
			w.extra += tc.extra
			service := fmt.Sprintf(`{"kind": "Service", "apiVersion": "v1", "spec": {"clusterIPs": [%s]}}`,
				tc.addresses)
			w.wire.add(&fault{
				match: on(http.MethodGet, "default/services/kubernetes"),
				do:    say(http.StatusOK, "application/json", service),
			})

			s := w.provider().Check(t.Context())[0]
			if !s.Ready || (s.Message == "") != (tc.warnsOf == "") || !strings.Contains(s.Message, tc.warnsOf) {
				t.Errorf("got %+v, want a ready backend that warns of %q", s, tc.warnsOf)
			}
		})
	}
}

func TestCheck_ReadsTheServiceOfARealAPIServer(t *testing.T) {
	w := newT(t)
	w.extra += "allowDestinations: [0.0.0.0/0]\n"
	p := w.provider()
	// The API server creates the Service shortly after it starts.
	eventually.True(t, "a warning", func() bool {
		return strings.Contains(p.Check(t.Context())[0].Message, "the kubernetes Service")
	})
}

func TestCheck_NeedsNoPermissionForTheServiceOfItsOwnCluster(t *testing.T) {
	w := newT(t)
	w.extra += "allowDestinations: [127.0.0.0/8]\n"
	w.wire.add(&fault{
		match: on(http.MethodGet, "services"),
		do:    refuse(http.StatusForbidden, "Forbidden", "you cannot do this", nil),
	})

	if s := w.provider().Check(t.Context())[0]; !s.Ready || s.Message != "" {
		t.Errorf("without the Service's address, got %+v, want no warning", s)
	}

	server, _, err := rest.DefaultServerUrlFor(w.config)
	must(w.t, err)
	t.Setenv("KUBERNETES_SERVICE_HOST", server.Hostname())
	if s := w.provider().Check(t.Context())[0]; !s.Ready || !strings.Contains(s.Message, server.Hostname()) {
		t.Errorf("got %+v, want a warning about %s", s, server.Hostname())
	}
}
