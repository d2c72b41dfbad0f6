package vendors

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/pflag"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/change"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/preset"
)

// renew is create vendor without --endpoint. It replaces the credentials of an existing vendor, and
// changes nothing else.
func renew(ctx context.Context, o *CreateOptions) (err error) {
	if o.setting != "" {
		return exit.Usagef("--%s needs --endpoint; without it, this command only replaces the credentials of an existing vendor", o.setting)
	}

	wanted := &vendor{}
	if wanted.check, err = o.check(); err != nil {
		return err
	}

	c, namespace, err := o.Installation.Kube(ctx)
	if err != nil {
		return err
	}

	p, err := existingVendor(ctx, c, &v1alpha1.Proxy{Namespace: namespace, Name: o.name})
	switch {
	case err != nil:
		return err
	case p == nil:
		return exit.Usagef("--endpoint is required, because there is no vendor %s yet", o.name)
	case p.Spec.Endpoint == nil || p.Spec.Rotating == nil || p.Spec.Auth == nil ||
		p.Spec.Auth.SecretRef.Name != vendorSecretName(o.name):
		return exit.Usagef("the vendor %s is no rotating Proxy with the Secret %s; give --endpoint and all its settings again",
			o.name, vendorSecretName(o.name))
	}

	data, err := o.credentials(&p.Spec)
	if err != nil {
		return err
	}
	if data == nil {
		return exit.Usagef("put the new user:pass into %s or --credentials-file, or change other settings with epx edit vendor %s",
			preset.EnvCredentials, o.name)
	}

	old, secret, err := writeVendorSecret(ctx, c, p, data)
	if err != nil {
		return fmt.Errorf("storing the credentials: %w", err)
	}
	change.Report(ctx, c, o.Notes, change.Of(old, secret))
	return o.finish(ctx, c, wanted, p.DeepCopy(), p, secret)
}

// settingFlag returns the name of a given flag that says more than which credentials to store and
// how to check them, or "".
func settingFlag(flags *pflag.FlagSet) (name string) {
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Changed && !slices.Contains([]string{"credentials-file", "check-url", "no-wait", "timeout"}, f.Name) {
			name = f.Name
		}
	})
	return name
}
