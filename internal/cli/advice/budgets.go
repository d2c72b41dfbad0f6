package advice

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/pricing"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// SmallVolumeWarnings finds a limit such as 1k, which is 1,000 bytes and not a cost of 1,000.
func SmallVolumeWarnings(b *v1alpha1.Budget) []string {
	limit := pricing.LimitOf(&b.Spec)
	if bytes := limit.Bytes(); bytes > 0 && bytes < 1e6 {
		period := strings.ToLower(string(limit.Period))
		return []string{fmt.Sprintf("the budget %s allows only %d bytes a %s; a cost has no suffix, as in %[2]d/%[3]s",
			b.Name, bytes, period)}
	}
	return nil
}

// PrincipalWarnings finds the principals of a Budget that may be misspelled. On one host, those
// have no token. The API of a cluster does not list its tokens, so there a principal counts as
// known if it is the user's own or has had traffic.
func PrincipalWarnings(ctx context.Context, in *factory.Installation, principals []string) (warnings []string) {
	if len(principals) == 0 {
		return nil
	}
	if withToken := in.LocalPrincipals(); withToken != nil {
		for _, name := range principals {
			if !slices.Contains(withToken, name) {
				warnings = append(warnings,
					fmt.Sprintf("the principal %s has no token, so compare it with epx get tokens", name))
			}
		}
		return warnings
	}

	known, err := knownPrincipals(ctx, in)
	if err != nil {
		return []string{"the principals of the budget cannot be checked: " + err.Error()}
	}

	for _, name := range principals {
		if !slices.Contains(known, name) {
			warnings = append(warnings,
				fmt.Sprintf("the principal %s has had no traffic that you can see, so compare it with the operator's --token-file; "+
					"your own is %s", name, known[0]))
		}
	}
	return warnings
}

// knownPrincipals returns the user's own first.
func knownPrincipals(ctx context.Context, in *factory.Installation) ([]string, error) {
	c, err := in.API(ctx)
	if err != nil {
		return nil, err
	}

	access, err := c.Access(ctx)
	if err != nil {
		return nil, err
	}

	report, err := c.UsageReport(ctx, client.UsageByPrincipal, time.Time{}, time.Time{})
	known := []string{access.Username}
	for _, u := range report.Usage {
		known = append(known, u.Key)
	}
	return known, err
}
