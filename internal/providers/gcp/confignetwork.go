package gcp

import (
	"maps"
	"regexp"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// The URL forms that the API accepts for networks and subnetworks. The API rejects a bare name as
// malformed, which would fail every VM creation. See
// https://cloud.google.com/compute/docs/reference/rest/v1/instances/insert
var (
	networkForm    = regexp.MustCompile(`^(https://[^/]+/compute/[a-z0-9]+/)?(projects/[^/]+/)?global/networks/([^/]+)$`)
	subnetworkForm = regexp.MustCompile(`^(https://[^/]+/compute/[a-z0-9]+/)?(projects/[^/]+/)?regions/([^/]+)/subnetworks/([^/]+)$`)
)

func checkNetwork(block provider.Block, c Config) error {
	if err := checkNetworkURL(block, c.Network); err != nil {
		return err
	}
	if len(c.Subnetworks) > maxItems {
		return block.Errorf("subnetworks", "%d entries, at most %d are allowed", len(c.Subnetworks), maxItems)
	}

	for _, region := range slices.Sorted(maps.Keys(c.Subnetworks)) {
		if err := checkSubnetwork(block, c, region, c.Subnetworks[region]); err != nil {
			return err
		}
	}

	if !resourceName.MatchString(c.NetworkTag) {
		return block.Errorf("networkTag", "%q: want 1 to 63 characters of a-z, 0-9 and '-', beginning with a letter",
			c.NetworkTag)
	}
	if c.AddressType != external && c.AddressType != internal {
		return block.Errorf("addressType", "%q: want %s or %s", c.AddressType, external, internal)
	}
	if c.NetworkTier != premium && c.NetworkTier != "STANDARD" {
		return block.Errorf("networkTier", "%q: want %s or STANDARD", c.NetworkTier, premium)
	}
	return nil
}

func checkNetworkURL(block provider.Block, network string) error {
	m := networkForm.FindStringSubmatch(network)
	switch {
	case resourceName.MatchString(network):
		return block.Errorf("network", "%q is a name; write it as %q", network, "global/networks/"+network)
	case m == nil || !resourceURL.MatchString(network) || !resourceName.MatchString(m[3]):
		return block.Errorf("network", "%q: want a full or partial network URL, such as %s", network, defaultNetwork)
	}
	return nil
}

func checkSubnetwork(block provider.Block, c Config, region, s string) error {
	if !regionName.MatchString(region) {
		return block.Errorf("subnetworks", "%q is not a region, such as europe-west3", region)
	}

	key := "subnetworks." + region
	if len(c.Regions) > 0 && !slices.Contains(c.Regions, region) {
		return block.Errorf(key, "%s is not listed in regions", region)
	}

	m := subnetworkForm.FindStringSubmatch(s)
	switch {
	case resourceName.MatchString(s):
		return block.Errorf(key, "%q is a name; write it as %q", s, "regions/"+region+"/subnetworks/"+s)
	case m == nil || !resourceURL.MatchString(s) || !resourceName.MatchString(m[4]):
		return block.Errorf(key, "%q: want a full or partial subnetwork URL, such as regions/%s/subnetworks/crawlers",
			s, region)
	case m[3] != region:
		return block.Errorf(key, "%q is in region %s", s, m[3])
	}
	return nil
}
