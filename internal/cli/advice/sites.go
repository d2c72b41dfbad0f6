// Package advice finds settings that are valid but unlikely to be what the user meant, whether they
// come from flags or from a file.
package advice

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/utils/ptr"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/manifest"
)

// SiteWarnings finds the settings of a Site that have no effect, or another than they seem to have.
func SiteWarnings(s *v1alpha1.Site) []string {
	return append(textWarnings(s), passthroughWarnings(s)...)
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
		{
			len(spec.Refuse) > 0 && !slices.Contains(spec.Refuse, v1alpha1.ResourceKind(site.Everything)),
			"nothing is refused",
		},
		{spec.Robots != nil, "only the Crawl-delay of robots.txt is obeyed"},
	} {
		if setting.isSet {
			warnings = append(warnings,
				fmt.Sprintf("site %s: passthrough turns inspection off, so %s", s.Name, setting.effect))
		}
	}
	return warnings
}

// textWarnings finds the paths and texts that were written as patterns, or copied with an invisible
// character.
func textWarnings(s *v1alpha1.Site) (warnings []string) {
	checkPrefix := func(prefix string) {
		if strings.Contains(prefix, "*") {
			warnings = append(warnings,
				fmt.Sprintf("site %s: the path %q is a plain prefix, in which * matches only itself", s.Name, prefix))
		}
	}

	checkCharacters := func(text string) {
		if found := manifest.OddSpace(text); found != "" {
			warnings = append(warnings,
				fmt.Sprintf("site %s: %q contains %s, which the page's source must have too", s.Name, text, found))
		}
	}
	checkText := func(text string) {
		checkCharacters(text)
		if strings.Trim(text, "*") != text || strings.Contains(text, ".*") {
			warnings = append(warnings,
				fmt.Sprintf("site %s: %q is plain text, in which * matches only itself", s.Name, text))
		}
	}

	for _, e := range s.Spec.Expect {
		checkPrefix(string(e.PathPrefix))
		checkCharacters(e.Text + e.Pattern)
	}

	for _, prefix := range s.Spec.RepeatablePosts {
		checkPrefix(string(prefix))
	}
	for _, rule := range s.Spec.Rules {
		m := rule.Match
		checkPrefix(m.PathPrefix)
		checkText(m.BodyContains)
		checkText(ptr.Deref(m.Header, v1alpha1.HeaderMatch{}).Contains)
	}

	checkText(ptr.Deref(s.Spec.HostsWithHeader, v1alpha1.HeaderMatch{}).Contains)
	return warnings
}
