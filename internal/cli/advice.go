package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"k8s.io/utils/ptr"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/pricing"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// This file finds settings that are valid but unlikely to be what the user meant, whether they come from flags or from a file.

// noteRotationLimit states the default limit of a pool that rotates. setting is the flag or field that raises it.
func noteRotationLimit(w io.Writer, pool *v1alpha1.ProxyPool, setting string) {
	r := pool.Spec.Rotation
	if r == nil || r.MaxPerHour != nil || r.AfterBans == nil && r.MaxAge == nil {
		return
	}
	limit := fmt.Sprint(max(ptr.Deref(pool.Spec.Replicas, 0), v1alpha1.MinReplacementsPerHour), " proxies an hour")
	if s := pool.Spec.Autoscaling; s != nil && s.MaxReplicas > v1alpha1.MinReplacementsPerHour {
		limit += ", or as many as it has if that is more"
	}
	fmt.Fprintf(w, "The pool %s replaces at most %s. A crawl that is banned more often stalls, so raise %s for it.\n", pool.Name, limit, setting)
}

// smallVolumeWarnings finds a limit such as 1k, which is 1,000 bytes and not a cost of 1,000.
func smallVolumeWarnings(b *v1alpha1.Budget) []string {
	limit := pricing.LimitOf(&b.Spec)
	if bytes := limit.Bytes(); bytes > 0 && bytes < 1e6 {
		period := strings.ToLower(string(limit.Period))
		return []string{fmt.Sprintf("the budget %s allows only %d bytes a %s; a cost has no suffix, as in %[2]d/%[3]s", b.Name, bytes, period)}
	}
	return nil
}

func siteWarnings(s *v1alpha1.Site) []string {
	return append(wildcardWarnings(s), passthroughWarnings(s)...)
}

// passthroughWarnings finds the settings that need inspection, which passthrough turns off.
func passthroughWarnings(s *v1alpha1.Site) (warnings []string) {
	spec := &s.Spec
	if !spec.Passthrough {
		return nil
	}
	for _, setting := range []struct {
		isSet  bool
		effect string
	}{
		{len(spec.Rules) > 0, "its rules see no response"},
		{len(spec.Expect) > 0, "no page is checked for the expected text"},
		{spec.ControlPath != "", "controlPath is not requested"},
		{len(spec.RepeatablePosts) > 0, "no POST is repeated"},
		{spec.InsecureSkipVerify, "insecureSkipVerify has no effect"},
		{len(spec.Refuse) > 0 && !slices.Contains(spec.Refuse, v1alpha1.ResourceKind(site.Everything)), "nothing is refused"},
		{spec.Robots != nil, "only the Crawl-delay of robots.txt is obeyed"},
	} {
		if setting.isSet {
			warnings = append(warnings, fmt.Sprintf("site %s: passthrough turns inspection off, so %s", s.Name, setting.effect))
		}
	}
	return warnings
}

// wildcardWarnings finds the paths and texts that were written as patterns.
func wildcardWarnings(s *v1alpha1.Site) (warnings []string) {
	checkPrefix := func(prefix string) {
		if strings.Contains(prefix, "*") {
			warnings = append(warnings, fmt.Sprintf("site %s: the path %q is a plain prefix, in which * matches only itself", s.Name, prefix))
		}
	}
	for _, e := range s.Spec.Expect {
		checkPrefix(string(e.PathPrefix))
	}
	for _, prefix := range s.Spec.RepeatablePosts {
		checkPrefix(string(prefix))
	}
	for _, rule := range s.Spec.Rules {
		m := rule.Match
		checkPrefix(m.PathPrefix)
		for _, text := range []string{m.BodyContains, ptr.Deref(m.Header, v1alpha1.HeaderMatch{}).Contains} {
			if strings.Trim(text, "*") != text || strings.Contains(text, ".*") {
				warnings = append(warnings, fmt.Sprintf("site %s: %q is plain text, in which * matches only itself", s.Name, text))
			}
		}
	}
	return warnings
}

// principalWarnings finds the principals of a Budget that may be misspelled. The API does not list its tokens, so a principal counts as
// known if it is the user's own or has had traffic.
func principalWarnings(ctx context.Context, connect func(context.Context) (*api, error), principals []string) (warnings []string) {
	if len(principals) == 0 {
		return nil
	}
	known, err := knownPrincipals(ctx, connect)
	if err != nil {
		return []string{"the principals of the budget cannot be checked: " + err.Error()}
	}
	for _, name := range principals {
		if !slices.Contains(known, name) {
			warnings = append(warnings, fmt.Sprintf("the principal %s has had no traffic that you can see, so compare it with epx get tokens or the operator's --token-file; "+
				"your own is %s", name, known[0]))
		}
	}
	return warnings
}

// knownPrincipals returns the user's own first.
func knownPrincipals(ctx context.Context, connect func(context.Context) (*api, error)) ([]string, error) {
	c, err := connect(ctx)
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
