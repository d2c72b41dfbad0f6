package cli

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/change"
)

// renewVendor is create vendor without --endpoint. It replaces the credentials of an existing vendor, and changes nothing else.
func (a *app) renewVendor(cmd *cobra.Command, name string, v *vendorFlags) (err error) {
	if flag := settingFlag(cmd); flag != "" {
		return usagef("--%s needs --endpoint; without it, this command only replaces the credentials of an existing vendor", flag)
	}
	o := &vendorOptions{waiting: v.waiting}
	if o.check, err = v.check(cmd); err != nil {
		return err
	}
	ctx := cmd.Context()
	c, namespace, err := a.kube(ctx)
	if err != nil {
		return err
	}
	p, err := existingVendor(ctx, c, &v1alpha1.Proxy{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}})
	switch {
	case err != nil:
		return err
	case p == nil:
		return usagef("--endpoint is required, because there is no vendor %s yet", name)
	case p.Spec.Endpoint == nil || p.Spec.Rotating == nil || p.Spec.Auth == nil || p.Spec.Auth.SecretRef.Name != vendorSecretName(name):
		return usagef("the vendor %s is no rotating Proxy with the Secret %s; give --endpoint and all its settings again", name, vendorSecretName(name))
	}
	data, err := v.credentials(cmd, &p.Spec)
	if err != nil {
		return err
	}
	if data == nil {
		return usagef("put the new user:pass into %s or --credentials-file, or change other settings with epx edit vendor %s", envVendorCredentials, name)
	}
	old, secret, err := writeVendorSecret(ctx, c, p, data)
	if err != nil {
		return fmt.Errorf("storing the credentials: %w", err)
	}
	change.Report(ctx, c, a.notes, change.Of(old, secret))
	return a.finishVendor(cmd, c, o, p.DeepCopy(), p, secret)
}

// settingFlag returns the name of a given flag that says more than which credentials to store and how to check them, or "".
func settingFlag(cmd *cobra.Command) (name string) {
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if f.Changed && !slices.Contains([]string{"credentials-file", "check-url", "no-wait", "timeout"}, f.Name) {
			name = f.Name
		}
	})
	return name
}
