package digitalocean

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/digitalocean/godo"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

// SyncFirewall returns the tag that selects the firewall, because a creation cannot name a firewall
// itself.
func (d *driver) SyncFirewall(ctx context.Context, want cloudvm.Rules) (string, error) {
	tag := cloudvm.LabelFirewall + ":" + want.Name
	request := &godo.FirewallRequest{Name: want.Name, Tags: []string{tag}}
	sources := &godo.Sources{}
	for _, s := range want.Sources {
		sources.Addresses = append(sources.Addresses, s.String())
	}

	for _, port := range want.Ports {
		request.InboundRules = append(request.InboundRules, godo.InboundRule{
			Protocol:  "tcp",
			PortRange: strconv.Itoa(int(port)),
			Sources:   sources,
		})
	}

	// A firewall also blocks all outbound traffic that it does not allow.
	for _, protocol := range []string{"tcp", "udp"} {
		request.OutboundRules = append(request.OutboundRules, godo.OutboundRule{
			Protocol: protocol, PortRange: "0", Destinations: &godo.Destinations{Addresses: []string{"0.0.0.0/0"}},
		})
	}

	firewalls, err := all(ctx, d, "list firewalls", d.client.Firewalls.List, func(f godo.Firewall) string {
		return f.ID
	})
	if err != nil {
		return "", err
	}

	// Names are not unique, so a lost response can leave two firewalls. Both apply, and both are
	// kept up to date.
	firewalls = slices.DeleteFunc(firewalls, func(f godo.Firewall) bool { return f.Name != want.Name })
	if len(firewalls) == 0 {
		return tag, d.createFirewall(ctx, request)
	}

	for _, f := range firewalls {
		if !slices.Contains(f.Tags, tag) {
			return "", want.Foreign()
		}
		if f.Status != "failed" && slices.Equal(flatten(f.InboundRules, f.OutboundRules),
			flatten(request.InboundRules, request.OutboundRules)) {
			continue
		}
		if err := d.api.Do(ctx, cloudvm.Request{Name: "update firewall", Write: true}, func(ctx context.Context) error {
			_, _, err := d.client.Firewalls.Update(ctx, f.ID, request)
			return err
		}); err != nil {
			return "", err
		}
	}
	return tag, nil
}

func (d *driver) createFirewall(ctx context.Context, request *godo.FirewallRequest) error {
	// The tag must exist first. Creating one that exists succeeds.
	if err := d.api.Do(ctx, cloudvm.Request{Name: "create tag", Write: true}, func(ctx context.Context) error {
		_, _, err := d.client.Tags.Create(ctx, &godo.TagCreateRequest{Name: request.Tags[0]})
		return err
	}); err != nil {
		return err
	}

	return d.api.Do(ctx, cloudvm.Request{Name: "create firewall", Write: true}, func(ctx context.Context) error {
		_, _, err := d.client.Firewalls.Create(ctx, request)
		return err
	})
}

// flatten returns rules in a form that does not depend on their order.
func flatten(inbound []godo.InboundRule, outbound []godo.OutboundRule) (lines []string) {
	add := func(direction, protocol, ports string, peers *godo.Sources) {
		if peers == nil {
			return
		}
		lines = append(lines, fmt.Sprintln(direction, protocol, ports, peers.Tags,
			peers.DropletIDs, peers.LoadBalancerUIDs, peers.KubernetesIDs))
		for _, address := range peers.Addresses {
			lines = append(lines, fmt.Sprintln(direction, protocol, ports, strings.TrimSuffix(address, "/32")))
		}
	}

	for _, r := range inbound {
		add("in", r.Protocol, r.PortRange, r.Sources)
	}
	for _, r := range outbound {
		add("out", r.Protocol, r.PortRange, (*godo.Sources)(r.Destinations))
	}
	slices.Sort(lines)
	return lines
}
