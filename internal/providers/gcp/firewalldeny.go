package gcp

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	compute "google.golang.org/api/compute/v1"
)

// denyPriority overrides only the rules that Google gives the network default, which open SSH and
// RDP to everybody at 65534. The rule for clients and an administrator's own rules take precedence.
// See https://cloud.google.com/firewall/docs/firewalls#more_rules_default_vpc.
const denyPriority = 65533

var errNotCarriedOut = errors.New("the last change had no effect; check the project's quota of firewall rules")

// denyRule is this process's view of the managed rule that denies SSH and RDP. The lock of the rule
// for clients guards it.
type denyRule struct {
	// warning is nil unless the rule is needed and could not be set. Check reads it without the lock.
	warning atomic.Pointer[string]
	// needed is what the last check was made for, and next is when that check expires.
	needed bool
	next   time.Time
	// changed is when the last change was sent. pending is true if the API accepted a change that
	// should have made the rule right, and no read has confirmed that yet.
	changed time.Time
	pending bool
}

// denyLogins creates and corrects the deny rule while it is needed, and otherwise deletes it. The
// proxies work without it, so a failure is only a warning, and a later list retries.
func (p *Provider) denyLogins(ctx context.Context, needed bool) {
	d := &p.rule.deny
	now := p.window.Clock.Now()
	if needed == d.needed && now.Before(d.next) {
		return
	}

	failedLate := d.pending && needed == d.needed
	sent, err := p.correctDenyRule(ctx, needed)
	d.pending = sent == verbCreate || sent == verbUpdate
	if sent != "" {
		d.changed = now
	}
	if err == nil && failedLate && d.pending {
		err = errNotCarriedOut
	}

	// A read shortly after a change may return the old rule.
	d.needed, d.next = needed, now.Add(trusted)
	if err != nil || now.Sub(d.changed) < carriedOut {
		d.next = now.Add(carriedOut)
	}

	if err != nil && needed {
		d.warning.Store(new("SSH and RDP may be open, because the firewall rule that denies them could not be set: " +
			said(err).Error()))
	} else {
		d.warning.Store(nil)
	}
}

// correctDenyRule reads the rule, and sends at most one change. It returns the verb of that change,
// or "".
func (p *Provider) correctDenyRule(ctx context.Context, needed bool) (verb, error) {
	want := p.wantedDenyRule()
	found, err := p.api.firewall(ctx, want.Name)
	var c change
	switch {
	case absent(err) && !needed:
		return "", nil
	case absent(err):
		c, err = p.api.insertFirewall(ctx, want)
	case err != nil:
	case found.Description != want.Description:
		err = done(ctx, verbGet, "firewalls", want.Name, &foreignRuleError{want.Name})
	case !needed, lastOf(found.Network) != lastOf(want.Network), found.Direction != ingress, len(found.Denied) == 0:
		// The API cannot update those fields, so the next check creates the rule again.
		c, err = p.api.deleteFirewall(ctx, want.Name)
	case !deniesAlike(found, want):
		c, err = p.api.updateFirewall(ctx, want)
	}
	return c.verb, err
}

func (p *Provider) wantedDenyRule() *compute.Firewall {
	return &compute.Firewall{
		Name: p.rule.name + "-deny", Description: p.ruleMarks(), Network: p.config.Network,
		Direction: ingress, Priority: denyPriority,
		SourceRanges: []string{"0.0.0.0/0"}, TargetTags: []string{p.config.NetworkTag},
		Denied: []*compute.FirewallDenied{{IPProtocol: "tcp", Ports: []string{"22", "3389"}}},
	}
}

func deniesAlike(f, want *compute.Firewall) bool {
	return !f.Disabled && f.Priority == want.Priority &&
		slices.Equal(f.SourceRanges, want.SourceRanges) && slices.Equal(f.TargetTags, want.TargetTags) &&
		!hasOtherSelectors(f) &&
		len(f.Denied) == 1 && f.Denied[0].IPProtocol == "tcp" && slices.Equal(f.Denied[0].Ports, want.Denied[0].Ports)
}
