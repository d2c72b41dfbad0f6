package kubernetes

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// maxMarks is the maximum total size, in bytes, of the ownership metadata that a request puts into
// annotations.
const maxMarks = 4096

// check returns ErrPermanent for a request that this provider can never satisfy. op and id identify
// the calling operation in the error.
func (p *Provider) check(op, id string, req provider.CreateRequest) error {
	permanent := func(format string, args ...any) *provider.Error {
		return provider.Wrap(provider.ErrPermanent, op, p.name, id, fmt.Errorf(format, args...))
	}
	_, imageKnown := p.image(req)
	_, machineKnown := p.resources(req)
	invalidLabel := func(value string) bool { return len(validation.IsValidLabelValue(value)) > 0 }
	switch place := req.Placement; {
	case req.Name != provider.NameFromUID(req.UID):
		return permanent("name %q: want the name derived from UID %q", req.Name, req.UID)
	case req.UID == "" || invalidLabel(req.UID):
		return permanent("UID %q: is not a valid label value", req.UID)
	case len(req.Namespace)+len(req.ProxyName)+len(req.Spec) > maxMarks:
		return permanent("ownership metadata has %d bytes, at most %d are allowed",
			len(req.Namespace)+len(req.ProxyName)+len(req.Spec), maxMarks)
	case len(validation.IsDNS1123Label(req.Namespace)) > 0:
		return permanent("namespace %q: is not a valid namespace name", req.Namespace)
	case !p.inScope(p.planned(req).namespace):
		return permanent("namespace %q: this provider creates Pods only in %s",
			req.Namespace, strings.Join(p.config.Namespaces, ", ")).
			WithReason(provider.ReasonScopeMismatch)
	case req.Port < 1 || req.Port > 65535:
		return permanent("port %d: want 1 to 65535", req.Port)
	case req.CloudInit != "":
		return permanent("cloudInit: not supported for Pods; remove spec.cloudInit")
	case req.TLS != nil:
		return permanent("tls: not supported for Pods; remove spec.tls")
	case invalidLabel(place.Region):
		return permanent("placement.region %q: is not a valid node label value", place.Region)
	case invalidLabel(place.Zone):
		return permanent("placement.zone %q: is not a valid node label value", place.Zone)
	case !machineKnown:
		return permanent("placement.machineType %q: not one of %s", place.MachineType, names(p.config.MachineTypes))
	case !imageKnown:
		return permanent("placement.image %q: not one of %s", place.Image, names(p.config.Images))
	}

	if req.Credentials != nil {
		if err := checkCredentials(*req.Credentials); err != nil {
			return permanent("%w", err)
		}
		return nil
	}
	if len(p.config.AllowClients) == 0 {
		return permanent("spec.auth: every Pod in the cluster could use the proxy; set spec.auth or the provider's allowClients").
			WithReason(provider.ReasonOpenProxyRefused)
	}
	return nil
}

// names formats the configured image or machine type names for an error message.
func names[V any](catalogue map[string]V) string {
	if len(catalogue) == 0 {
		return "the provider's names, because it defines none"
	}
	return strings.Join(slices.Sorted(maps.Keys(catalogue)), ", ")
}

func (p *Provider) image(req provider.CreateRequest) (string, bool) {
	if req.Placement.Image == "" {
		return p.config.Image, true
	}
	ref, ok := p.config.Images[req.Placement.Image]
	return ref, ok
}

func (p *Provider) resources(req provider.CreateRequest) (Resources, bool) {
	if req.Placement.MachineType == "" {
		return *p.config.Resources, true
	}
	r, ok := p.config.MachineTypes[req.Placement.MachineType]
	return r, ok
}
