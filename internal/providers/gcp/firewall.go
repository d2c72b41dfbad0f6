package gcp

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

const (
	// trusted is how long the cached firewall rule is used before the rule is read again to detect
	// manual changes. VMs are listed every minute, so a manual change is reverted within ten minutes.
	trusted = 8 * time.Minute
	// carriedOut is the longest that an accepted change of the rule takes to become visible. Until
	// then, the provider assumes that the rule is as requested.
	carriedOut = time.Minute
)

// errReplaced means that the firewall rule must be deleted and recreated, because it differs in a
// field that cannot be updated.
var errReplaced = errors.New("the firewall rule belongs to another network; it is being deleted and will be recreated")

// rule is this process's cached view of the managed firewall rule. The API is the source of truth:
// a new process starts with an empty cache and reads the rule.
type rule struct {
	name string
	// failure is nil unless the last change of the rule failed. It is atomic so that Check can read
	// it without waiting for the lock.
	failure atomic.Pointer[ruleFailure]
	// held is a lock, as a channel with capacity one. It guards the fields below and stays locked
	// during API calls for the rule.
	held chan struct{}

	// ports lists the ports that the rule allows, or will allow once the last change takes effect.
	// nil means that the rule does not exist.
	ports []int32
	// seen lists the ports that were open when the rule was last read.
	seen    []int32
	pending change
	// unfit is true if the rule differs in a field that cannot be updated, so that it must be
	// deleted and recreated.
	unfit bool
	// read is when the rule was last read, and changed is when a change was last sent. sure is true
	// if the API accepted that change and it is not known to have failed.
	read, changed time.Time
	sure          bool
	// used holds the ports in use according to the last VM list. soon holds the ports of recent
	// creations, which a list may not show yet, keyed by creation attempt.
	used usage
	soon map[string]opening

	deny denyRule
}

// admit opens port in the managed firewall rule before the VM that will listen on it is created.
func (p *Provider) admit(ctx context.Context, ref provider.Ref, port int32) error {
	if !p.config.Firewall.Manage {
		return nil
	}

	r := &p.rule
	if err := r.hold(ctx); err != nil {
		return err
	}
	defer r.release()

	r.soon[attemptAt(ref.ID, ref.Attempt)] = opening{port, p.window.Clock.Now()}
	if err := p.open(ctx, port); err != nil {
		return err
	}
	p.denyLogins(ctx, true)
	return r.blocked(port)
}

// open adds port to the rule, and closes no other port.
func (p *Provider) open(ctx context.Context, port int32) error {
	r := &p.rule
	if err := p.know(ctx); err != nil {
		return err
	}
	if slices.Contains(r.ports, port) {
		return nil
	}

	want := p.expected()
	maps.Copy(want, r.used.ports)
	for _, port := range slices.Concat(r.ports, p.config.Firewall.Ports) {
		want[port] = true
	}
	return p.set(ctx, want)
}

// settle updates the firewall rule to the ports that a VM list found in use, and deletes the rule
// if there are none. An incomplete list never closes a port, and a list that began before the last
// processed list is ignored. Errors are logged, and the next list retries.
func (p *Provider) settle(ctx context.Context, used usage) {
	if !p.config.Firewall.Manage {
		return
	}

	r := &p.rule
	if r.hold(ctx) != nil {
		return
	}
	defer r.release()

	if used.began.Before(r.used.began) {
		return
	}

	for made := range used.shown {
		delete(r.soon, made) // The VM now appears in lists, which keep its port open until it is gone.
	}
	if !used.complete {
		maps.Copy(used.ports, r.used.ports)
	}
	r.used = used
	if p.know(ctx) != nil {
		return // The failed request has already been logged.
	}

	want := p.expected()
	maps.Copy(want, used.ports)
	if !used.complete {
		for _, port := range r.ports {
			want[port] = true
		}
	}

	if len(want) > 0 {
		for _, port := range p.config.Firewall.Ports {
			want[port] = true
		}
	}
	if len(want) > 0 || used.complete {
		// It comes second, so that the rule for clients gets the last unit of a quota.
		defer p.denyLogins(ctx, len(want) > 0)
	}

	if len(want) == 0 && r.ports == nil || len(want) > 0 && slices.Equal(slices.Sorted(maps.Keys(want)), r.ports) {
		if r.pending.operation == "" {
			// The rule is already as wanted, so an earlier failed change no longer matters.
			r.failure.Store(nil)
		}
		return
	}
	_ = p.set(ctx, want) // A failed request is logged, and the next list retries.
}

// know reads the firewall rule from the API, unless the cached view is still valid. A read shortly
// after a change may return the old rule, so such a read is used only for the current call.
func (p *Provider) know(ctx context.Context) error {
	p.follow(ctx)
	r := &p.rule
	now := p.window.Clock.Now()
	if r.settling(now) || r.read.Sub(r.changed) >= carriedOut && now.Sub(r.read) < trusted {
		return nil
	}

	found, err := p.api.firewall(ctx, r.name)
	switch {
	case absent(err):
		r.ports, r.unfit = nil, false
	case err != nil:
		return err
	case found.Description != p.ruleMarks():
		return done(ctx, verbGet, "firewalls", r.name, &foreignRuleError{r.name})
	default:
		ports, same := p.portsOf(found)
		if r.read.IsZero() {
			// This process reads the firewall rule for the first time. An earlier process may have
			// opened these ports for VMs that are too new to be listed by the API, so keep them
			// open for a while.
			for _, port := range ports {
				r.soon[strconv.Itoa(int(port))] = opening{port, now}
			}
		}
		if !same {
			ports = []int32{} // The rule exists, but its other settings are wrong, so no port counts as open.
		}
		r.ports, r.unfit = ports, p.unfit(found)
	}

	r.read, r.seen = now, r.ports
	return nil
}

// settling reports whether a change was accepted so recently that the rule is assumed to be as
// requested, without reading it.
func (r *rule) settling(now time.Time) bool { return r.sure && now.Sub(r.changed) < carriedOut }

// set creates, updates or deletes the firewall rule so that it allows exactly the ports in want.
func (p *Provider) set(ctx context.Context, want map[int32]bool) error {
	r := &p.rule
	ports := slices.Sorted(maps.Keys(want))
	now := p.window.Clock.Now()
	var c change
	var err error
	switch {
	case len(ports) == 0 || r.unfit:
		if c, err = p.api.deleteFirewall(ctx, r.name); absent(err) {
			err = nil
		}
	case r.ports == nil:
		c, err = p.api.insertFirewall(ctx, p.wanted(ports))
	default:
		c, err = p.api.updateFirewall(ctx, p.wanted(ports))
	}

	r.sent(c, err)
	if err != nil {
		if r.settling(now) && r.ports == nil {
			// The rule that is being deleted still occupies the name. Keep the cached state,
			// because a new read would find that rule and assume that it stays.
			return err
		}
		r.sure, r.changed = false, now
		return err
	}

	if r.unfit && len(ports) > 0 {
		ports, err = nil, errReplaced
	}
	r.ports, r.unfit, r.sure, r.changed = ports, false, true, now
	return err
}
