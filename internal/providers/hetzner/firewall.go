package hetzner

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/hetznercloud/hcloud-go/v2/hcloud"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

// SyncFirewall sets only inbound rules. Hetzner allows all outbound traffic while a firewall has no
// outbound rule.
func (d *driver) SyncFirewall(ctx context.Context, want cloudvm.Rules) (string, error) {
	var sources []net.IPNet
	for _, s := range want.Sources {
		sources = append(sources, net.IPNet{IP: s.Addr().AsSlice(), Mask: net.CIDRMask(s.Bits(), 32)})
	}

	var rules []hcloud.FirewallRule
	for _, port := range want.Ports {
		rules = append(rules, hcloud.FirewallRule{
			Direction: hcloud.FirewallRuleDirectionIn, Protocol: hcloud.FirewallRuleProtocolTCP,
			Port: new(strconv.Itoa(int(port))), SourceIPs: sources,
		})
	}

	var found *hcloud.Firewall
	err := d.api.Do(ctx, cloudvm.Request{Name: "read firewall"}, func(ctx context.Context) (err error) {
		found, _, err = d.client.Firewall.GetByName(ctx, want.Name)
		return err
	})
	switch {
	case err != nil:
	case found == nil:
		err = d.api.Do(ctx, cloudvm.Request{Name: "create firewall", Write: true}, func(ctx context.Context) error {
			created, _, err := d.client.Firewall.Create(ctx, hcloud.FirewallCreateOpts{
				Name: want.Name, Labels: map[string]string{cloudvm.LabelFirewall: want.Name}, Rules: rules,
			})
			found = created.Firewall
			return err
		})
	case found.Labels[cloudvm.LabelFirewall] != want.Name:
		err = want.Foreign()
	case !slices.Equal(flatten(found.Rules), flatten(rules)):
		err = d.api.Do(ctx, cloudvm.Request{Name: "set firewall rules", Write: true}, func(ctx context.Context) error {
			_, _, err := d.client.Firewall.SetRules(ctx, found, hcloud.FirewallSetRulesOpts{Rules: rules})
			return err
		})
	}

	if err != nil {
		return "", err
	}
	return strconv.FormatInt(found.ID, 10), nil
}

// flatten returns rules in a form that does not depend on their order.
func flatten(rules []hcloud.FirewallRule) (lines []string) {
	for _, r := range rules {
		port := ""
		if r.Port != nil {
			port = *r.Port
		}
		for _, network := range slices.Concat(r.SourceIPs, r.DestinationIPs) {
			lines = append(lines, fmt.Sprintf("%s %s %s %s", r.Direction, r.Protocol, port, network.String()))
		}
	}

	slices.Sort(lines)
	return lines
}
