package cli

import (
	"context"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/standalone"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/yamledit"
)

// providerTypes returns the type of each provider in the providers file, by name. It is empty if the file cannot be read.
func providerTypes(ctx context.Context, dir standalone.Dir) map[string]string {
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
