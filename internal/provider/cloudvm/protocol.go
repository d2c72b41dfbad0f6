package cloudvm

import (
	"context"
	"errors"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/calllog"
)

type protocol struct {
	name       string
	owner      provider.Owner
	window     provider.Window
	driver     Driver
	restricted bool
}

// NewProtocol returns the five provider methods on top of d, with logging. opts.Window.Visibility
// must be set. restricted says that a firewall or a private network limits who can connect, which
// permits Proxies without credentials.
func NewProtocol(typ string, opts provider.Options, d Driver, restricted bool) provider.Provider {
	return calllog.Wrap(&protocol{opts.Name, opts.Owner, opts.Window, d, restricted}, typ, opts.Name)
}

// fail adds the operation, the provider's name and the ID to a driver's error. class is used if the
// error has no class of its own.
func (p *protocol) fail(class error, op Op, id string, err error) *provider.Error {
	if e, ok := errors.AsType[*provider.Error](err); ok {
		return provider.Wrap(e.Class, string(op), p.name, id, e.Err).WithReason(e.Reason).WithRetryAfter(e.RetryAfter)
	}
	return provider.Wrap(class, string(op), p.name, id, err)
}

// InScope returns the error with which op rejects an ID that d does not accept, or nil. name is
// that of the provider.
func InScope(d Driver, name string, op Op, id string) error {
	if err := d.InScope(id); err != nil {
		return provider.Wrap(provider.ErrPermanent, string(op), name, id, err).WithReason(provider.ReasonScopeMismatch)
	}
	return nil
}

// find reads the machines that have ref.ID and returns the ones that belong to the Proxy. foreign
// is set if there are machines, but all of them have other owners.
func (p *protocol) find(
	ctx context.Context, op Op, ref provider.Ref,
) (found Found, foreign *provider.Error, err error) {
	if found, err = p.driver.Find(ctx, op, ref); err != nil {
		return Found{}, nil, p.fail(provider.ErrTransient, op, ref.ID, err)
	}

	var own []provider.Instance
	for _, m := range found.Machines {
		if why := p.owner.Foreign(m.Marks, ref.UID); why != nil {
			foreign = provider.Wrap(provider.ErrConflict, string(op), p.name, ref.ID, why)
		} else {
			own = append(own, m)
		}
	}

	if found.Machines = own; len(own) > 0 {
		foreign = nil
	}
	return found, foreign, nil
}
