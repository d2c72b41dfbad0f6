package gcp

import (
	"fmt"
	"net/netip"
	"regexp"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

// projectOf extracts the project from a full or partial network URL.
var projectOf = regexp.MustCompile(`(?:^|/)projects/([^/]+)/`)

func checkFirewall(block provider.Block, c Config) error {
	f := c.Firewall
	switch {
	case f.Manage && len(f.ExistingSourceRanges) > 0:
		return block.Errorf("firewall.existingSourceRanges",
			"cannot be combined with firewall.manage; list the networks in firewall.sourceRanges")
	case f.Manage && len(f.SourceRanges) == 0:
		return block.Errorf("firewall.sourceRanges",
			"a managed rule needs the networks of the crawlers, the gateways and the operator")
	case !f.Manage && len(f.SourceRanges) > 0:
		return block.Errorf("firewall.sourceRanges",
			"has no effect without firewall.manage; list the networks that your own rules allow in firewall.existingSourceRanges")
	}

	if m := projectOf.FindStringSubmatch(c.Network); f.Manage && m != nil && m[1] != c.Project {
		// The network is a Shared VPC, whose firewall rules belong to the host project.
		return block.Errorf("firewall.manage",
			"network %q belongs to project %q, but the operator manages rules only in project %q; set this to false and create the rule in the network's project",
			c.Network, m[1], c.Project)
	}
	if err := cloudvm.CheckPorts(block, f.Manage, f.Ports); err != nil {
		return err
	}
	if err := checkRanges(block, "firewall.sourceRanges", f.SourceRanges); err != nil {
		return err
	}
	return checkRanges(block, "firewall.existingSourceRanges", f.ExistingSourceRanges)
}

func (c Config) rangesWarning() string {
	return cloudvm.RangesWarning(c.Firewall.SourceRanges, c.Firewall.ExistingSourceRanges, c.AddressType == internal)
}

func checkRanges(block provider.Block, list string, ranges []netip.Prefix) error {
	if len(ranges) == 0 {
		return nil
	}
	if len(ranges) > maxSourceRanges {
		return block.Errorf(list, "%d entries, at most %d are allowed", len(ranges), maxSourceRanges)
	}

	for i, n := range ranges {
		key := fmt.Sprintf("%s[%d]", list, i)
		switch {
		case !n.IsValid():
			return block.Errorf(key, "empty; want a network such as 192.0.2.0/24")
		case n.Addr().Is4In6():
			return block.Errorf(key, "%q: write an IPv4 network in IPv4 notation", n)
		case !n.Addr().Is4():
			return block.Errorf(key, "%q: VMs have IPv4 addresses only", n)
		case n != n.Masked():
			return block.Errorf(key, "%q has host bits set; did you mean %q?", n, n.Masked())
		case n.Bits() < 2:
			// Reject /1 as well as /0, because 0.0.0.0/1 and 128.0.0.0/1 together allow every address.
			return block.Errorf(key, "%q allows too many addresses; list the networks of your crawlers", n)
		}
	}

	// For compatibility, reject only what earlier releases rejected. Check merely warns about other
	// networks that provider.CheckClients finds too wide.
	for _, all := range provider.MergeNetworks(ranges) {
		if all.Bits() < 2 {
			return block.Errorf(list,
				"together the networks cover %q, which allows too many addresses; list the networks of your crawlers",
				all)
		}
	}
	return nil
}
