package gcp

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"

	compute "google.golang.org/api/compute/v1"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

const (
	ingress  = "INGRESS"
	priority = 1000
)

func newRule(o provider.Owner, entry string, c Config) rule {
	return rule{name: ruleName(o, entry, c), held: make(chan struct{}, 1), soon: map[string]opening{}}
}

// hold takes the rule's lock. It returns an error if ctx ends first.
func (r *rule) hold(ctx context.Context) error {
	select {
	case r.held <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (r *rule) release() { <-r.held }

// foreignRuleError means that a firewall rule with the managed rule's name exists, but this
// provider did not create it.
type foreignRuleError struct{ name string }

func (e *foreignRuleError) Error() string {
	return fmt.Sprintf("firewall rule %s was not created by this operator; delete the rule or rename the provider",
		e.name)
}

// ruleName returns a name of at most 63 characters that is unique to the provider and the
// installation. It also depends on the network and the tag, so changing either creates a new rule.
// The old rule stays, because the existing VMs would otherwise all become unreachable at once.
func ruleName(o provider.Owner, entry string, c Config) string {
	sum := sha256.Sum256([]byte(strings.Join([]string{
		o.Installation, o.Cluster, entry, lastOf(c.Network), c.NetworkTag,
	}, "/")))
	return fmt.Sprintf("egress-proxies-%x", sum[:8])
}

// ruleMarks returns the ownership text for the rule's description, which is used because firewall
// rules have no labels.
func (p *Provider) ruleMarks() string {
	return fmt.Sprintf("crawl.example.com/firewall installation %s cluster %s provider %s",
		p.owner.Installation, p.owner.Cluster, p.name)
}

// wanted builds the desired firewall rule for these ports.
func (p *Provider) wanted(ports []int32) *compute.Firewall {
	f := &compute.Firewall{
		Name: p.rule.name, Description: p.ruleMarks(), Network: p.config.Network,
		Direction: ingress, Priority: priority,
		TargetTags: []string{p.config.NetworkTag}, Allowed: []*compute.FirewallAllowed{{IPProtocol: "tcp"}},
	}
	for _, n := range p.config.Firewall.SourceRanges {
		f.SourceRanges = append(f.SourceRanges, n.String())
	}

	slices.Sort(f.SourceRanges)
	for _, port := range ports {
		f.Allowed[0].Ports = append(f.Allowed[0].Ports, strconv.Itoa(int(port)))
	}
	return f
}

// unfit reports whether f differs from the desired rule in a way that the API cannot update: its
// network, its direction, or being a deny rule.
func (p *Provider) unfit(f *compute.Firewall) bool {
	return lastOf(f.Network) != lastOf(p.config.Network) || f.Direction != ingress || len(f.Denied) > 0
}

// hasOtherSelectors reports whether f selects traffic by more than source ranges and target tags.
func hasOtherSelectors(f *compute.Firewall) bool {
	return len(f.SourceTags)+len(f.SourceServiceAccounts)+len(f.TargetServiceAccounts)+len(f.DestinationRanges) > 0
}

// portsOf returns the individual TCP ports that f allows, sorted. same reports whether everything
// else in f matches the desired rule.
func (p *Provider) portsOf(f *compute.Firewall) (ports []int32, same bool) {
	same = slices.Equal(slices.Sorted(slices.Values(f.SourceRanges)), p.wanted(nil).SourceRanges) &&
		slices.Equal(f.TargetTags, []string{p.config.NetworkTag}) && !p.unfit(f) &&
		!f.Disabled && f.Priority == priority &&
		!hasOtherSelectors(f) &&
		len(f.Allowed) == 1 && f.Allowed[0].IPProtocol == "tcp" && len(f.Allowed[0].Ports) > 0
	ports = []int32{}
	for _, a := range f.Allowed {
		if a.IPProtocol != "tcp" {
			continue
		}

		for _, s := range a.Ports {
			n, err := strconv.ParseUint(s, 10, 16)
			if err != nil {
				same = false // The operator never writes port ranges.
				continue
			}
			ports = append(ports, int32(n))
		}
	}

	slices.Sort(ports)
	return slices.Compact(ports), same
}
