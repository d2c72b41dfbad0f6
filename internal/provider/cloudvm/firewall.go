package cloudvm

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// Firewall is the firewall block of a provider's configuration.
type Firewall struct {
	// Manage makes the operator maintain a firewall that allows only SourceRanges to reach Ports.
	Manage bool `json:"manage"`
	// SourceRanges lists up to 50 IPv4 networks of the crawlers, the gateways and the operator. It
	// requires Manage.
	SourceRanges []netip.Prefix `json:"sourceRanges"`
	// Ports lists up to 10 TCP ports to open, and defaults to 3128. A Proxy with another port is
	// rejected. It requires Manage.
	Ports []int32 `json:"ports"`
	// ExistingSourceRanges declares the IPv4 networks that your own rules allow, which permits Proxies
	// without credentials. The operator does not verify it. It cannot be combined with Manage.
	ExistingSourceRanges []netip.Prefix `json:"existingSourceRanges"`
}

const (
	maxRanges, maxPorts = 50, 10
	defaultPort         = 3128
	// resyncInterval is how long the operator assumes that the firewall is unchanged before it
	// checks the rules again.
	resyncInterval = 10 * time.Minute
)

// Check validates the block.
func (f Firewall) Check(block provider.Block) error {
	switch {
	case f.Manage && len(f.ExistingSourceRanges) > 0:
		return block.Errorf("firewall.existingSourceRanges",
			"cannot be combined with firewall.manage; list the networks in firewall.sourceRanges")
	case f.Manage && len(f.SourceRanges) == 0:
		return block.Errorf("firewall.sourceRanges",
			"a managed firewall needs the networks of the crawlers, the gateways and the operator")
	case !f.Manage && len(f.SourceRanges) > 0:
		return block.Errorf("firewall.sourceRanges",
			"has no effect without firewall.manage; list the networks that your own rules allow in firewall.existingSourceRanges")
	}

	if err := CheckPorts(block, f.Manage, f.Ports); err != nil {
		return err
	}
	if f.Manage {
		return checkRanges(block, "firewall.sourceRanges", f.SourceRanges)
	}
	return checkRanges(block, "firewall.existingSourceRanges", f.ExistingSourceRanges)
}

// CheckPorts validates firewall.ports.
func CheckPorts(block provider.Block, managed bool, ports []int32) error {
	switch {
	case !managed && len(ports) > 0:
		return block.Errorf("firewall.ports", "has no effect without firewall.manage")
	case len(ports) > maxPorts:
		return block.Errorf("firewall.ports", "%d entries, at most %d are allowed", len(ports), maxPorts)
	}

	for i, port := range ports {
		if port < 1 || port > 65535 {
			return block.Errorf(fmt.Sprintf("firewall.ports[%d]", i), "%d is not within 1 to 65535", port)
		}
	}
	return nil
}

func checkRanges(block provider.Block, key string, ranges []netip.Prefix) error {
	if len(ranges) > maxRanges {
		return block.Errorf(key, "%d entries, at most %d are allowed", len(ranges), maxRanges)
	}

	for i, network := range ranges {
		if err := provider.CheckClients(network); err != nil {
			return block.Errorf(fmt.Sprintf("%s[%d]", key, i), "%v", err)
		}
		if !network.Addr().Is4() {
			return block.Errorf(fmt.Sprintf("%s[%d]", key, i), "%s: the machines have IPv4 addresses only", network)
		}
	}

	for _, network := range provider.MergeNetworks(ranges) {
		if err := provider.CheckClients(network); err != nil {
			return block.Errorf(key, "together, the networks are too wide: %v", err)
		}
	}
	return nil
}

// Rules are the desired state of a managed firewall: TCP from Sources to Ports is allowed, and
// other inbound traffic is not.
type Rules struct {
	// Name is unique to the installation and the provider. It has 31 characters of a-z, 0-9 and '-'.
	Name string
	// Sources and Ports are sorted and have no duplicates.
	Sources []netip.Prefix
	Ports   []int32
}

// LabelFirewall is the label that shows that the operator created a firewall. Its value is Rules.Name.
const LabelFirewall = "proxy-operator-firewall"

// Foreign returns the error for an existing firewall that is named r.Name but was not created by
// the operator.
func (r Rules) Foreign() error {
	return Classified(provider.ErrPermanent,
		fmt.Errorf("the firewall %s exists but lacks this operator's ownership label; delete or rename it", r.Name))
}

type firewallKey struct{}

// FirewallID returns the ID of the managed firewall, or "" if there is none. ctx must be that of
// Driver.Prepare.
func FirewallID(ctx context.Context) string {
	id, _ := ctx.Value(firewallKey{}).(string)
	return id
}

// firewall keeps the cloud's firewall in sync with the desired rules.
type firewall struct {
	rules Rules
	// state holds the result of the last synchronization and acts as a lock: only the goroutine that has
	// received the value may change the firewall. Unlike a mutex, it can be waited for with a context.
	state chan synced
}

type synced struct {
	id string
	at time.Time
}

func newFirewall(f Firewall, opts provider.Options) *firewall {
	sum := sha256.Sum256([]byte(opts.Owner.Installation + "/" + opts.Owner.Cluster + "/" + opts.Name))
	rules := Rules{
		Name:    fmt.Sprintf("egress-proxies-%x", sum[:8]),
		Sources: provider.MergeNetworks(f.SourceRanges),
		Ports:   []int32{defaultPort},
	}
	if len(f.Ports) > 0 {
		rules.Ports = slices.Compact(slices.Sorted(slices.Values(f.Ports)))
	}

	w := &firewall{rules: rules, state: make(chan synced, 1)}
	w.state <- synced{}
	return w
}

// ensure returns the firewall's ID, after synchronizing it unless that was done within maxAge.
func (w *firewall) ensure(ctx context.Context, c Cloud, now time.Time, maxAge time.Duration) (string, error) {
	var last synced
	select {
	case last = <-w.state:
	case <-ctx.Done():
		return "", ctx.Err()
	}
	defer func() { w.state <- last }()

	if last.id == "" || now.Sub(last.at) >= maxAge {
		last = synced{}
		id, err := c.SyncFirewall(ctx, w.rules)
		if err != nil {
			return "", err
		}
		last = synced{id, now}
	}
	return last.id, nil
}
