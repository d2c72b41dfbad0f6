//go:build linux

package main

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/test/fakecloud"
)

func TestCloud_WarnsOfAFirewallThatAdmitsNobody(t *testing.T) {
	tier.Full(t, "it runs an epx up of its own")
	t.Parallel()
	u := startDemo(t)
	u.newCloud(fakecloud.Hetzner, fakecloud.Options{}).addProvider("cloud", 3, "203.0.113.7/32")
	const warning = "firewall.sourceRanges: 203.0.113.7/32 is reserved for documentation"
	u.awaitOutput([]string{"logs", "operator"}, "WARNING: "+warning)
	u.awaitOutput([]string{"status"}, "provider cloud: "+warning)
	eventually.Succeeds(t, "epx doctor showing the warning", func() error {
		return hasAll(u.run("", "doctor", u.origin).stdout, []string{"provider cloud: " + warning})
	})
}
