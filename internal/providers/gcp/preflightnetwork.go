package gcp

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// inspectNetwork checks the network, and the subnetwork of the zone's region. Without a zone, it
// checks every configured region.
func (p *Provider) inspectNetwork(ctx context.Context, zone string, f *provider.Findings) {
	const subject = provider.SubjectNetwork
	parts := networkForm.FindStringSubmatch(p.config.Network)
	project := p.projectOf(parts[2])
	name := parts[3]
	network, err := p.api.api.Networks.Get(project, name).Fields("autoCreateSubnetworks", "IPv4Range").Context(ctx).Do()
	customMode := false
	switch err = done(ctx, verbGet, "networks", name, err); {
	case absent(err):
		f.Fail(subject,
			"projects/%s has no network %s; create it, or choose another with epx create provider --network or the key network",
			project, name)
		return
	case err != nil:
		f.Optional(subject, "compute.networks.get", classified(err))
	default:
		f.Pass(subject, "the network %s exists", name)
		// A legacy network has a range and no subnetworks.
		customMode = !network.AutoCreateSubnetworks && network.IPv4Range == ""
	}

	const remedy = "name it with epx create provider --subnetwork or the key subnetworks"
	regions := p.regionsToInspect(zone)
	if customMode && len(regions) == 0 {
		f.Fail(subject, "the custom-mode network %s needs a subnetwork; %s", name, remedy)
	}

	for _, region := range regions {
		if url := p.config.Subnetworks[region]; url != "" {
			p.inspectSubnetwork(ctx, url, "projects/"+project+"/global/networks/"+name, f)
		} else if customMode {
			f.Fail(subject, "the custom-mode network %s needs a subnetwork in %s; %s", name, region, remedy)
		}
	}
}

func (p *Provider) regionsToInspect(zone string) []string {
	if region := regionOf(zone); region != "" {
		return []string{region}
	}
	if len(p.config.Regions) > 0 {
		return p.config.Regions
	}
	return slices.Sorted(maps.Keys(p.config.Subnetworks))
}

// inspectSubnetwork checks that the subnetwork at url exists and belongs to the network with that path.
func (p *Provider) inspectSubnetwork(ctx context.Context, url, network string, f *provider.Findings) {
	const subject = provider.SubjectNetwork
	parts := subnetworkForm.FindStringSubmatch(url)
	project := p.projectOf(parts[2])
	region := parts[3]
	name := parts[4]
	subnetwork, err := p.api.api.Subnetworks.Get(project, region, name).Fields("network").Context(ctx).Do()
	switch err = done(ctx, verbGet, "subnetworks", name, err); {
	case absent(err):
		f.Fail(subject,
			"projects/%s has no subnetwork %s in %s; choose another with epx create provider --subnetwork or the key subnetworks",
			project, name, region)
	case err != nil:
		f.Optional(subject, "compute.subnetworks.get", classified(err))
	case !strings.HasSuffix(subnetwork.Network, network):
		f.Fail(subject,
			"the subnetwork %s belongs to %s; name that network with epx create provider --network or the key network",
			name, subnetwork.Network)
	default:
		f.Pass(subject, "the subnetwork %s exists in %s", name, region)
	}
}

// projectOf returns the project in the part "projects/ID/" of a URL, or the provider's project if
// that part is empty.
func (p *Provider) projectOf(part string) string {
	return cmp.Or(lastOf(strings.TrimSuffix(part, "/")), p.config.Project)
}
