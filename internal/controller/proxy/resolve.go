package proxy

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
)

// desired holds the inputs from which the instance should be created. known is false if the provider is
// not configured, or if a referenced Secret or the cloud-init template is missing or invalid.
type desired struct {
	known     bool
	input     provider.SpecInput
	specHash  string
	cloudInit string
	tls       *provider.KeyPair
}

// blockedError is a configuration error, such as a missing Secret. The instance cannot be changed
// until the user fixes it.
type blockedError struct{ blocked }

func (e *blockedError) Error() string { return e.reason + ": " + e.message }

func block(reason, format string, args ...any) error {
	return &blockedError{blocked{reason, fmt.Sprintf(format, args...)}}
}

// resolveProvider looks up the Proxy's provider. It sets ps.blocked if the provider is not
// configured or not allowed in this namespace.
func (ps *pass) resolveProvider() {
	name := ps.p.Spec.Provider
	ps.handle, ps.configured = ps.r.Providers.Lookup(name)
	switch {
	case !ps.configured:
		ps.blocked = &blocked{
			v1alpha1.ReasonProviderNotConfigured,
			fmt.Sprintf("provider %q is not configured, or the providers file has an error; add the provider, or fix the error that the operator logs", name),
		}
	case !ps.handle.Allowed(ps.key.Namespace):
		ps.blocked = &blocked{
			v1alpha1.ReasonProviderNotConfigured,
			fmt.Sprintf("provider %q may not be used from namespace %q; add it to the provider's namespaces list in the providers file",
				name, ps.key.Namespace),
		}
	}
}

// resolve looks up the provider and the Secrets, and computes the desired state of the instance. It
// returns only errors from the API server. An error that the user must fix is stored in ps.blocked
// instead.
func (ps *pass) resolve(ctx context.Context) error {
	ps.resolveProvider()
	err := ps.resolveDesired(ctx)
	if b, ok := err.(*blockedError); ok { //nolint:errorlint // resolveDesired never wraps a blockedError
		if ps.blocked == nil {
			ps.blocked = &b.blocked
		}
		return nil
	}
	return err
}

func (ps *pass) resolveDesired(ctx context.Context) error {
	if err := ps.resolveAuth(ctx); err != nil {
		return err
	}

	template, err := ps.cloudInitTemplate(ctx)
	if err != nil {
		return err
	}

	identity, err := ps.resolveTLS(ctx)
	if err != nil {
		return err
	}

	values := map[string]string{varPort: fmt.Sprint(ps.p.Spec.ListenPort())}
	if ps.creds != nil {
		values[varUsername], values[varPassword] = ps.creds.Username, ps.creds.Password
	}

	rendered, used, err := render(template, values, identity.pair)
	if err != nil {
		return block(v1alpha1.ReasonCloudInitError, "%v", err)
	}

	place := ptr.Deref(ps.p.Spec.Placement, v1alpha1.Placement{})
	in := provider.SpecInput{
		UID: string(ps.p.UID),
		Placement: provider.Placement{
			Region:      place.Region,
			Zone:        place.Zone,
			MachineType: place.MachineType,
			Image:       place.Image,
		},
		Port:        ps.p.Spec.ListenPort(),
		Template:    template,
		Values:      used,
		Certificate: identity.leaf,
	}

	if ps.configured && ps.creds != nil {
		in.CredentialRevision = ps.creds.Revision
		filledIn := used[varUsername] != "" || used[varPassword] != ""
		if _, rotates := instrument.As[provider.CredentialUpdater](ps.handle.Provider); rotates && !filledIn {
			// This provider can update credentials on a running instance, so their revision stays
			// out of the spec hash. The placeholder remains, because adding or removing
			// authentication still requires a new instance.
			in.CredentialRevision = "rotating"
		}
	}

	ps.want = desired{
		known:     ps.configured,
		input:     in,
		specHash:  provider.SpecMark(in),
		cloudInit: rendered,
		tls:       identity.pair,
	}
	return nil
}

// resolveAuth reads the proxy's credentials from the Secret that spec.auth references.
func (ps *pass) resolveAuth(ctx context.Context) error {
	auth := ps.p.Spec.Auth
	if auth == nil {
		ps.p.Status.CredentialAlias = nil
		return nil
	}

	s, err := ps.secret(ctx, ps.r.Auth.Get, auth.SecretRef.Name, v1alpha1.LabelProxyAuth, v1alpha1.ReasonAuthError)
	if err != nil {
		return err
	}

	creds, alias, err := fleet.CredentialsOf(ps.p, s, ps.r.Fleet.Get(ps.key))
	if err != nil {
		return block(v1alpha1.ReasonAuthError, "%v", err)
	}
	ps.creds, ps.p.Status.CredentialAlias = creds, alias
	return nil
}

func (ps *pass) cloudInitTemplate(ctx context.Context) (string, error) {
	ci := ps.p.Spec.CloudInit
	switch {
	case ci == nil:
		return "", nil
	case ci.SecretRef == nil:
		return ci.Inline, nil
	}

	s, err := ps.secret(ctx, ps.r.CloudInit.Get, ci.SecretRef.Name,
		v1alpha1.LabelCloudInit, v1alpha1.ReasonCloudInitError)
	if err != nil {
		return "", err
	}

	key := ci.SecretRef.SecretKey()
	value, ok := s.Data[key]
	if !ok || len(value) == 0 {
		return "", block(v1alpha1.ReasonCloudInitError, "Secret %q has no value under key %q", s.Name, key)
	}
	return string(value), nil
}

// secret reads a Secret from a cache that holds only Secrets with the given label, so an unlabeled
// Secret appears not to exist. The label requirement keeps the author of a Proxy from reading
// arbitrary Secrets through an instance.
func (ps *pass) secret(ctx context.Context, get getter, name, label, reason string) (*corev1.Secret, error) {
	s := &corev1.Secret{}
	err := get(ctx, types.NamespacedName{Namespace: ps.key.Namespace, Name: name}, s)
	if apierrors.IsNotFound(err) && ps.r.secretsAreStale() {
		ps.requeueNoLaterThan(slotPoll) // If the Secret is really missing, no event corrects this message.
		return nil, block(reason,
			"Secret %q is unknown, and the operator cannot read Secrets at the moment; epx status says why",
			name)
	}
	if apierrors.IsNotFound(err) {
		return nil, block(reason, "Secret %q does not exist or lacks the label %s: %q",
			name, label, v1alpha1.LabelValueTrue)
	}
	if err != nil {
		return nil, fmt.Errorf("reading Secret %q: %w", name, err)
	}
	return s, nil
}

// request builds the provider's CreateRequest from the current spec and Secrets.
func (ps *pass) request() provider.CreateRequest {
	return provider.CreateRequest{
		Name: provider.NameFromUID(string(ps.p.UID)), UID: string(ps.p.UID),
		Namespace: ps.key.Namespace, ProxyName: ps.key.Name, Pool: ps.p.Labels[v1alpha1.LabelPool],
		Placement: ps.want.input.Placement, CloudInit: ps.want.cloudInit, Port: ps.want.input.Port,
		Credentials: ps.creds, TLS: ps.want.tls, Spec: ps.want.specHash,
	}
}
