package gcp_test

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

// Package cloudvm rejects proxies that have neither credentials nor restricted clients, and
// test/clouds tests that. This test covers which gcp configurations count as restricting clients.
func TestOpenProxiesAreRefused(t *testing.T) {
	for config, refused := range map[string]bool{
		"": true, "addressType: external\nfirewall: {manage: false, existingSourceRanges: []}\n": true,
		managed: false, restricted: false, "addressType: internal\n": false,
	} {
		w := newT(t, gcpemulator.Options{})
		w.firewall = config
		req := w.request()
		err := w.provider().Create(t.Context(), req, w.ref(req, 1))
		if (provider.Reason(err) == provider.ReasonOpenProxyRefused) != refused ||
			(err != nil) != refused || (w.sent() == 0) != refused {
			t.Errorf("%q: got %v after %d requests", config, err, w.sent())
		}
	}
}
