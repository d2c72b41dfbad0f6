package siteobject

import (
	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// Object converts spec back to a Site object, and is the inverse of Spec. It sets
// insecureSkipVerify only if that applies to at least one host.
func Object(spec *site.Spec) v1alpha1.Site {
	out := v1alpha1.SiteSpec{
		Hosts: convert[v1alpha1.SiteHost](spec.Hosts), ControlPath: spec.ControlPath,
		Mirror: spec.Mirror, Passthrough: spec.Passthrough,
		RepeatablePosts: convert[v1alpha1.PathPrefix](spec.RepeatablePosts),
		Refuse:          convert[v1alpha1.ResourceKind](spec.Refuse),
		RateLimit: v1alpha1.SiteRateLimit{
			Total:   v1alpha1.Rate(spec.RateLimit.Total.String()),
			PerExit: v1alpha1.Rate(spec.RateLimit.PerExit.String()),
		},
		InsecureSkipVerify: len(spec.UnverifiedHosts) > 0,
		Streaming:          spec.Streaming,
		HostsWithHeader:    headerMatchOf(spec.HostsWithHeader),
	}

	for _, rule := range spec.Rules {
		out.Rules = append(out.Rules, v1alpha1.SiteRule{
			Match:  responseMatchOf(rule.Match),
			Result: v1alpha1.SiteResult(rule.Result),
		})
	}

	for _, e := range spec.Expect {
		out.Expect = append(out.Expect, v1alpha1.ExpectedText{
			Text:       e.Text,
			Pattern:    e.Pattern,
			PathPrefix: v1alpha1.PathPrefix(e.PathPrefix),
		})
	}

	if spec.Robots != "" {
		out.Robots = &v1alpha1.SiteRobots{UserAgent: spec.Robots}
	}
	if spec.CooldownSeconds > 0 {
		out.Cooldown = v1alpha1.NewDuration(spec.Cooldown())
	}
	if spec.NoLearning {
		out.Learning = v1alpha1.LearningDisabled
	}
	if spec.MaxTries > 0 {
		out.MaxTries = new(int32(spec.MaxTries)) //nolint:gosec // it has come from that type
	}

	for tier := range policy.TopTier {
		if spec.BarredTiers == policy.Above(tier) {
			out.MaxTier = new(int32(tier))
		}
	}
	return v1alpha1.Site{Namespace: spec.Namespace, Name: spec.Name, Spec: out}
}

func responseMatchOf(m site.Match) v1alpha1.ResponseMatch {
	match := v1alpha1.ResponseMatch{
		PathPrefix:   m.PathPrefix,
		BodyContains: m.BodyContains,
		Header:       headerMatchOf(m.Header),
	}
	for _, status := range m.Status {
		match.Status = append(match.Status, int32(status)) //nolint:gosec // it has come from that type
	}
	return match
}

func headerMatchOf(h *site.HeaderMatch) *v1alpha1.HeaderMatch {
	if h == nil {
		return nil
	}
	return &v1alpha1.HeaderMatch{Name: h.Name, Contains: h.Contains}
}

func convert[To, From ~string](from []From) (to []To) {
	for _, text := range from {
		to = append(to, To(text))
	}
	return to
}
