package local

import (
	"fmt"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// maxMarks is the maximum total size, in bytes, of the ownership labels that a request puts into
// the state file.
const maxMarks = 4096

// check returns ErrPermanent for a request that this provider can never satisfy. op and id identify
// the calling operation in the error.
func (p *Provider) check(op, id string, req provider.CreateRequest) error {
	permanent := func(format string, args ...any) *provider.Error {
		return provider.Wrap(provider.ErrPermanent, op, p.name, id, fmt.Errorf(format, args...))
	}
	const none = "%s %q: not supported by the local provider; remove it"
	marks := len(req.UID) + len(req.Namespace) + len(req.ProxyName) + len(req.Spec)
	switch place := req.Placement; {
	case req.Name != provider.NameFromUID(req.UID):
		return permanent("name %q: want the name derived from UID %q", req.Name, req.UID)
	case marks > maxMarks:
		return permanent("ownership metadata has %d bytes, at most %d are allowed", marks, maxMarks)
	case req.Port < 1 || req.Port > 65535:
		return permanent("port %d: want 1 to 65535", req.Port)
	case req.CloudInit != "":
		return permanent("cloudInit: not supported by the local provider; remove spec.cloudInit")
	case place.Zone != "" && place.Zone != p.host:
		return permanent("placement.zone %q: this provider runs only on host %q", place.Zone, p.host)
	case place.Region != "":
		return permanent(none, "placement.region", place.Region)
	case place.MachineType != "":
		return permanent(none, "placement.machineType", place.MachineType)
	case place.Image != "":
		return permanent(none, "placement.image", place.Image)
	}

	if req.Credentials != nil {
		if err := checkCredentials(*req.Credentials); err != nil {
			return permanent("%w", err)
		}
		return nil
	}
	if len(p.config.AllowClients) == 0 && p.reachable() {
		return permanent("spec.auth: the pool listens on addresses that other hosts can reach, so anyone could use the proxy; set spec.auth or the provider's allowClients").
			WithReason(provider.ReasonOpenProxyRefused)
	}
	return nil
}

// reachable reports whether the pool has a listen address other than loopback. A single such
// address counts, because an instance may be given any free address.
func (p *Provider) reachable() bool {
	for _, r := range p.pool {
		if !r.loopback() {
			return true
		}
	}
	return false
}
