package vendors

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/preset"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
)

func vendorSecretName(vendor string) string { return vendor + "-auth" }

// credentials returns the data of the Secret for spec, or nil if the user has given none.
func (o *CreateOptions) credentials(spec *v1alpha1.ProxySpec) (_ map[string][]byte, err error) {
	if o.address.Username != "" {
		return o.secretData("--endpoint", o.address.Username, o.address.Password, spec)
	}

	origin := preset.EnvCredentials
	data := []byte(os.Getenv(preset.EnvCredentials))
	if o.given("credentials-file") {
		origin = "--credentials-file"
		data, err = cmdline.ReadFile(o.In, o.credentialsFile, proxylist.MaxLoginBytes)
	} else if len(data) == 0 || o.noAuth {
		return nil, nil
	}

	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		err = pathErr.Err // The user may have given the credentials in place of a path.
	}
	if err != nil {
		return nil, exit.Usagef("%s: %w", origin, err)
	}

	username, password, err := proxylist.ParseLogin(data, spec.Endpoint.Scheme)
	if err == nil {
		err = checkAccountLogin(username+":"+password, spec)
	}
	if err != nil {
		return nil, exit.Usagef("%s: %w", origin, err)
	}
	return o.secretData(origin, username, password, spec)
}

// secretData checks the credentials from origin against the templates of spec, and returns them as
// the data of a Secret.
func (o *CreateOptions) secretData(
	origin, username, password string, spec *v1alpha1.ProxySpec,
) (map[string][]byte, error) {
	if err := o.checkParameters(o.Notes, username, password, spec.Rotating); err != nil {
		return nil, exit.Usagef("%s: %w", origin, err)
	}

	// Dashboards show the user name both with and without a prefix such as "customer-".
	if prefix, _, found := strings.Cut(spec.Rotating.Username, "{username}"); found && username != prefix {
		username = strings.TrimPrefix(username, prefix)
	}
	return map[string][]byte{
		corev1.BasicAuthUsernameKey: []byte(username),
		corev1.BasicAuthPasswordKey: []byte(password),
	}, nil
}

// checkAccountLogin rejects a line of the vendor's proxy list, which has the endpoint besides the
// account's credentials.
func checkAccountLogin(login string, spec *v1alpha1.ProxySpec) error {
	if strings.Contains(strings.ToLower(login), spec.Endpoint.Host+":"+strconv.Itoa(int(spec.Endpoint.Port))) {
		return errors.New("it must hold only user:pass, without the endpoint")
	}
	return nil
}

var errNoVendorCredentials = exit.Usagef("put user:pass into %s or --credentials-file, or pass --no-auth if the vendor needs none",
	preset.EnvCredentials)

// newVendorSecret returns the Secret of p without data.
func newVendorSecret(p *v1alpha1.Proxy) *corev1.Secret {
	labels := map[string]string{v1alpha1.LabelProxyAuth: v1alpha1.LabelValueTrue, v1alpha1.LabelVendor: p.Name}
	return &corev1.Secret{
		Namespace: p.Namespace, Name: vendorSecretName(p.Name), Labels: labels,
		Type: corev1.SecretTypeBasicAuth,
	}
}

// vendorSecretManifest has the data as text, which a user can edit.
func vendorSecretManifest(p *v1alpha1.Proxy, data map[string][]byte) *corev1.Secret {
	secret := newVendorSecret(p)
	secret.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("Secret"))
	secret.StringData = map[string]string{}
	for key, value := range data {
		secret.StringData[key] = string(value)
	}
	return secret
}

// writeVendorSecret creates or updates the Secret of p. before is nil for a new one. Without data,
// it requires an earlier one.
func writeVendorSecret(
	ctx context.Context, c kube.Client, p *v1alpha1.Proxy, data map[string][]byte,
) (before, after *corev1.Secret, err error) {
	secret := &corev1.Secret{Namespace: p.Namespace, Name: vendorSecretName(p.Name)}
	err = c.Get(ctx, kube.ObjectKeyFromObject(secret), secret)
	switch {
	case apierrors.IsNotFound(err) && data == nil:
		return nil, nil, errNoVendorCredentials
	case apierrors.IsNotFound(err):
		secret = newVendorSecret(p)
		secret.Data = data
		return nil, secret, c.Create(ctx, secret)
	case err != nil:
		return nil, nil, err
	case secret.Labels[v1alpha1.LabelVendor] != p.Name:
		return nil, nil,
			fmt.Errorf("the Secret %s exists and does not belong to this vendor; choose another name for the vendor",
				secret.Name)
	case data == nil:
		return secret, secret, nil
	}

	after = secret.DeepCopy()
	after.Data = data
	return secret, after, c.Update(ctx, after)
}
