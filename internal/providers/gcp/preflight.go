package gcp

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	compute "google.golang.org/api/compute/v1"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/calllog"
)

var _ provider.Preflighter = (*Provider)(nil)

// imagePath extracts the project, the optional "family/" and the name from an image URL.
var imagePath = regexp.MustCompile(`(?:^|/)(?:projects/([^/]+)/)?global/images/(family/)?([^/]+)$`)

// Preflight implements provider.Preflighter.
func (p *Provider) Preflight(ctx context.Context, req provider.PreflightRequest) (f provider.Findings) {
	ctx = calllog.Begin(ctx, Type, p.name, "preflight", "")
	if err := p.api.probe(ctx, mine(p.owner)); err != nil {
		subject := provider.SubjectCredentials
		if reasonOf(ctx, err) == provider.CheckForbidden {
			subject = provider.SubjectPermissions
		}
		f.Error(subject, said(err))
		return f
	}

	f.Pass(provider.SubjectCredentials, "the project accepts them")
	f.Skip(provider.SubjectPermissions,
		"the operator can list VMs and disks, but Compute Engine has no dry run for a creation")
	p.inspectFirewall(ctx, req.Port, &f)
	at := req.Placement
	p.inspectNetwork(ctx, at.Zone, &f)
	if at == (provider.Placement{}) {
		return f
	}
	if err := cmp.Or(p.checkPlace(at), checkMachineType(at)); err != nil {
		f.Error(provider.SubjectPlacement, err)
		return f
	}

	f.Skip(provider.SubjectStock, "Compute Engine does not report free capacity")
	f.Skip(provider.SubjectPrice,
		"Compute Engine's API does not report prices; Google bills the VM, its disk and its address by the second, and at least a minute")
	p.inspectImage(ctx, at.Image, &f)
	if p.inspectZone(ctx, at.Zone, &f) {
		p.inspectOperations(ctx, at.Zone, &f)
		p.inspectQuota(ctx, at, p.inspectType(ctx, at, &f), &f)
	}
	return f
}

// classified wraps a request's error with its error class. Unlike fail, it does not affect the next
// health check.
func classified(err error) error { return &provider.Error{Class: classify(err).class, Err: said(err)} }

func (p *Provider) inspectFirewall(ctx context.Context, port int32, f *provider.Findings) {
	const subject = provider.SubjectFirewall
	if !p.config.Firewall.Manage {
		f.Skip(subject,
			"the operator does not manage it; your own rules must admit the operator and the gateways to port %d of the tag %s",
			port, p.config.NetworkTag)
		return
	}
	if p.config.AddressType == external && f.AdmitsNobody(p.config.Firewall.SourceRanges) {
		return
	}

	found, err := p.api.firewall(ctx, p.rule.name)
	switch failure := p.rule.failure.Load(); {
	case failure != nil:
		f.Fail(subject, "%s", failure.cause)
	case absent(err):
		f.Skip(subject, "the operator creates the rule %s with the first VM", p.rule.name)
	case err != nil:
		f.Error(subject, said(err))
	case found.Description != p.ruleMarks():
		f.Error(subject, &foreignRuleError{p.rule.name})
	default:
		if ports, same := p.portsOf(found); same && slices.Contains(ports, port) {
			f.Pass(subject, "%s admits %v to port %d", p.rule.name, p.config.Firewall.SourceRanges, port)
		} else {
			f.Warn(subject,
				"%s does not admit firewall.sourceRanges to port %d yet; the operator will try to correct that before it creates a VM",
				p.rule.name, port)
		}
	}
}

func (p *Provider) inspectZone(ctx context.Context, zone string, f *provider.Findings) bool {
	zones, err := p.api.zones(ctx)
	switch {
	case err != nil:
		f.Error(provider.SubjectLocation, said(err))
	case !zones[zone]:
		f.Error(provider.SubjectLocation, &noZoneError{zone, p.config.Project})
	default:
		f.Pass(provider.SubjectLocation, "%s exists", zone)
	}
	return zones[zone]
}

// inspectOperations warns if the operations cannot be listed, because Get and Delete then go on
// without an error.
func (p *Provider) inspectOperations(ctx context.Context, zone string, f *provider.Findings) {
	if _, err := p.creation(ctx, place{zone: zone}, provider.Ref{}); err != nil {
		f.Warn(provider.SubjectPermissions,
			"without compute.zoneOperations.list, the operator cannot tell why a creation or a deletion failed: %v",
			said(err))
	}
}

// inspectType checks that the machine type exists, and returns the minimum number of CPUs that one
// VM takes from the quota.
func (p *Provider) inspectType(ctx context.Context, at provider.Placement, f *provider.Findings) (cpus int64) {
	t, err := p.api.api.MachineTypes.Get(p.api.project, at.Zone, at.MachineType).Fields("guestCpus",
		"isSharedCpu").Context(ctx).Do()
	switch err = done(ctx, verbGet, "machineTypes", at.MachineType, err); {
	case absent(err):
		f.Fail(provider.SubjectMachineType, "there is no machine type %s in %s", at.MachineType, at.Zone)
	case err != nil:
		f.Optional(provider.SubjectMachineType, "compute.machineTypes.get", classified(err))
	default:
		f.Pass(provider.SubjectMachineType, "%s exists in %s", at.MachineType, at.Zone)
		if !t.IsSharedCpu {
			return t.GuestCpus
		}
	}
	return 1
}

func (p *Provider) inspectImage(ctx context.Context, url string, f *provider.Findings) {
	parts := imagePath.FindStringSubmatch(url)
	if parts == nil {
		f.Skip(provider.SubjectImage, "%s does not end in global/images/NAME or global/images/family/NAME", url)
		return
	}

	project, name := cmp.Or(parts[1], p.api.project), parts[3]
	get, permission := p.api.api.Images.Get(project, name).Fields("name",
		"status").Context(ctx).Do, "compute.images.get"
	if parts[2] != "" {
		get, permission = p.api.api.Images.GetFromFamily(project, name).Fields("name",
			"status").Context(ctx).Do, "compute.images.getFromFamily"
	}

	image, err := get()
	switch err = done(ctx, verbGet, "images", name, err); {
	case absent(err):
		f.Fail(provider.SubjectImage, "there is no image %s", url)
	case err != nil:
		f.Optional(provider.SubjectImage, permission, classified(err))
	case image.Status != "READY":
		f.Fail(provider.SubjectImage, "%s has the status %s", image.Name, image.Status)
	default:
		f.Pass(provider.SubjectImage, "%s exists", image.Name)
	}
}

func (p *Provider) inspectQuota(ctx context.Context, at provider.Placement, cpus int64, f *provider.Findings) {
	regions, err := p.api.regions(ctx)
	if err != nil {
		f.Optional(provider.SubjectQuota, "compute.regions.list", classified(err))
		return
	}

	var quotas []*compute.Quota
	for _, r := range regions {
		if r.Name == regionOf(at.Zone) {
			quotas = r.Quotas
		}
	}

	needs := map[string]int64{p.cpuMetric(at.MachineType, quotas): cpus, "INSTANCES": 1}
	if p.config.AddressType == external {
		needs["IN_USE_ADDRESSES"] = 1
	}

	var free []string
	for _, q := range quotas {
		need, needed := needs[q.Metric]
		if !needed {
			continue
		}
		if q.Limit-q.Usage < float64(need) {
			f.Fail(provider.SubjectQuota, "%g of %g %s are in use in %s, and a VM needs %d; request a higher quota",
				q.Usage, q.Limit, q.Metric, regionOf(at.Zone), need)
			return
		}
		free = append(free, fmt.Sprintf("%g of %g %s", q.Limit-q.Usage, q.Limit, q.Metric))
	}

	if len(free) == 0 {
		f.Skip(provider.SubjectQuota, "%s reports no quotas", regionOf(at.Zone))
		return
	}
	f.Pass(provider.SubjectQuota, "%s are free in %s", strings.Join(free, ", "), regionOf(at.Zone))
}

// cpuMetric returns the quota metric that a machine type's CPUs count against. Spot VMs use
// PREEMPTIBLE_CPUS if the project has been granted that quota.
func (p *Provider) cpuMetric(machineType string, quotas []*compute.Quota) string {
	const preemptible = "PREEMPTIBLE_CPUS"
	if p.config.Provisioning == spot && slices.ContainsFunc(quotas, func(q *compute.Quota) bool {
		return q.Metric == preemptible && q.Limit > 0
	}) {
		return preemptible
	}

	family, _, _ := strings.Cut(machineType, "-")
	if slices.Contains([]string{"e2", "n1", "f1", "g1", "custom"}, family) {
		return "CPUS"
	}
	return strings.ToUpper(family) + "_CPUS"
}
