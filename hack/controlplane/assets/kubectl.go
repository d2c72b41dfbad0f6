// Package assets gives test/upgrade its kubectl. Other code imports internal/testutil/controlplane/assets directly.
package assets

import (
	"context"
	"io"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane/assets"
)

// EnsureKubectl returns a directory that holds kubectl.
func EnsureKubectl(ctx context.Context, progress io.Writer) (string, error) {
	return assets.EnsureKubectl(ctx, progress)
}
