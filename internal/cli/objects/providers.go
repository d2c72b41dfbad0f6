package objects

import (
	"context"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/yamledit"
)

// ProviderType returns the type of a provider, or "" if it cannot be read: a dry run needs no cluster, a
// user may lack the permission, and a new provider has no ProviderHealth until its first check ends.
func ProviderType(ctx context.Context, in *factory.Installation, name string) string {
	c, _, err := in.Kube(ctx)
	if err != nil {
		return ""
	}
	return ProviderTypeIn(ctx, c, name)
}

// ProviderTypeIn is ProviderType for a caller that has a connection.
func ProviderTypeIn(ctx context.Context, c kube.Client, name string) string {
	var health v1alpha1.ProviderHealth
	if c.Get(ctx, kube.ObjectKey{Name: name}, &health) != nil {
		return ""
	}
	return health.Status.Type
}

// ConfiguredProviderTypes returns the type of each provider in the providers file, by name. It is
// empty if the file cannot be read.
func ConfiguredProviderTypes(ctx context.Context, dir standalone.Dir) map[string]string {
	data, _ := dir.ReadProviders(ctx)
	values, _ := yamledit.Decode(data)
	providers, _ := values["providers"].([]any)
	types := map[string]string{}
	for _, item := range providers {
		entry, _ := item.(map[string]any)
		name, _ := entry["name"].(string)
		types[name], _ = entry["type"].(string)
	}
	return types
}

// ChooseProvider checks a provider's name, or returns the only provider. A user who may not list
// providers is taken at their word.
func ChooseProvider(ctx context.Context, c kube.Client, name string) (string, error) {
	var names []string
	var providers v1alpha1.ProviderHealthList
	var err error

	// An operator that has just started lists each provider after its first health check.
	_ = wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, 15*time.Second, true, func(context.Context) (bool, error) {
		names, err = factory.ListNames(ctx, c, &providers, "")
		return len(names) > 0, err
	})

	switch {
	case err != nil && !apierrors.IsForbidden(err):
		return "", err
	case name != "" && (len(names) == 0 || slices.Contains(names, name)):
		return name, nil
	case name == "" && len(names) == 1:
		return names[0], nil
	case len(names) == 0:
		return "", exit.Usagef("--provider is required")
	}

	for _, p := range providers.Items {
		if c := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionConfigurationAccepted); c != nil &&
			c.Status == metav1.ConditionFalse {
			return "",
				exit.Usagef("--provider must be %s; the operator has rejected a change to the providers file: %s",
					output.Either(names), c.Message)
		}
	}

	return "", exit.Usagef("--provider must be %s; a provider that you just added appears within a few seconds",
		output.Either(names))
}
