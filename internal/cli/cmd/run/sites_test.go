package run

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func TestRefusedAddresses_NameAProxyThatHasBeenReplaced(t *testing.T) {
	got := describeRefused(&client.RememberedSite{Target: "shop.test", Refused: []client.RefusedProxy{
		{Proxy: "default/shop-1"}, {Proxy: "default/shop-2", Address: "192.0.2.1:3128"},
	}})
	if want := "shop.test has blocked 2 addresses: 192.0.2.1:3128, default/shop-1"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
