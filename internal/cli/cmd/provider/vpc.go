package provider

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
)

// These patterns tell a name from a URL. The provider validates the rest of a URL.
var (
	networkForm    = regexp.MustCompile(`^(?:\S{0,256}global/networks/)?[a-z][-a-z0-9]{0,62}$`)
	subnetworkForm = regexp.MustCompile(`^(?:\S{0,256}regions/([-a-z0-9]{1,63})/subnetworks/)?[a-z][-a-z0-9]{0,62}$`)
)

// vpc holds the flags that choose the network of a gcp provider. Each is empty or matches its pattern.
type vpc struct{ network, subnetwork string }

// apply writes the flags into block as URLs, because Compute Engine accepts no bare names.
func (v vpc) apply(block entry) error {
	if strings.Contains(v.network, "/") {
		block["network"] = v.network
	} else if v.network != "" {
		block["network"] = "global/networks/" + v.network
	}
	if v.subnetwork == "" {
		return nil
	}
	regions, _ := block["regions"].([]any)
	url := v.subnetwork
	region := subnetworkForm.FindStringSubmatch(url)[1]
	if region == "" {
		if len(regions) != 1 {
			return exit.Usagef("--subnetwork needs --region, or the form regions/REGION/subnetworks/NAME")
		}
		region, _ = regions[0].(string)
		url = "regions/" + region + "/subnetworks/" + url
	}
	subnetworks := block.edit("subnetworks")
	if len(regions) > 0 {
		// The provider would reject the subnetwork of a region that --region has replaced.
		maps.DeleteFunc(subnetworks, func(key string, _ any) bool { return !slices.Contains(regions, any(key)) })
	}
	subnetworks[region] = url
	return nil
}
