package gcp

import (
	"context"
	"errors"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// reasonFirewallRuleFailed is the health check's reason while the managed firewall rule cannot be
// brought up to date.
const reasonFirewallRuleFailed = "FirewallRuleFailed"

// change is an accepted change of the firewall rule whose result is not known yet. It need not
// survive a restart: the next process reads the rule, repeats the change if necessary and follows
// its own operation.
type change struct {
	verb      verb
	operation string
}

// ruleFailure is why the last change of the firewall rule failed.
type ruleFailure struct {
	cause string
	// late is set if the API had accepted the change. An accepted retry then does not show that the
	// problem is solved.
	late bool
}

// sent records the API's response to a change of the firewall rule: the pending operation, or an
// error that is not transient.
func (r *rule) sent(c change, err error) {
	switch f := r.failure.Load(); {
	case err == nil:
		r.pending = c
		if f != nil && !f.late {
			r.failure.Store(nil)
		}
	case !errors.Is(classify(err).class, provider.ErrTransient):
		r.failure.Store(&ruleFailure{cause: said(err).Error()})
	}
}

// follow reads the operation of the pending change and records its result. Roles that were created
// for earlier releases lack compute.globalOperations.get, so if the operation cannot be read, the
// provider relies on reading the rule itself.
func (p *Provider) follow(ctx context.Context) {
	r := &p.rule
	if r.pending.operation == "" {
		return
	}

	o, err := p.api.globalOperation(ctx, r.pending.operation)
	switch {
	case absent(err), err != nil && errors.Is(classify(err).class, provider.ErrDenied):
		// The operation has expired or may not be read, so stop waiting for its result.
	case err != nil, o.Status != operationDone:
		return
	case failed(o) == nil:
		r.failure.Store(nil)
	default:
		err = done(ctx, r.pending.verb, "firewalls", r.name, failed(o))
		r.failure.Store(&ruleFailure{cause: said(err).Error(), late: true})
		r.sure, r.changed = false, p.window.Clock.Now() // The rule is not what was requested, so it must be read again.
	}
	r.pending = change{}
}

// blocked returns an error if port depends on the retry of a change that has failed, so that no VM
// is created that clients cannot reach. The error is transient whatever the cause, because the
// retry may succeed within seconds.
func (r *rule) blocked(port int32) error {
	f := r.failure.Load()
	if f == nil || r.pending.operation == "" || slices.Contains(r.seen, port) {
		return nil
	}
	return errors.New("retrying a failed change of the firewall rule: " + f.cause)
}
