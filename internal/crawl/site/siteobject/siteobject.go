// Package siteobject converts between the Site object of the Kubernetes API and site.Spec. It is
// separate because package site imports no Kubernetes package.
package siteobject

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// Spec returns the form in which gateways apply s. The API server must have admitted s.
func Spec(s *v1alpha1.Site) *site.Spec {
	spec := &site.Spec{
		Namespace: s.Namespace, Name: s.Name, ControlPath: s.Spec.ControlPath,
		HostsWithHeader: headerOf(s.Spec.HostsWithHeader),
		Passthrough:     s.Spec.Passthrough, Mirror: s.Spec.Mirror, Streaming: s.Spec.Streaming,
		NoLearning: s.Spec.Learning == v1alpha1.LearningDisabled,
	}
	for _, host := range s.Spec.Hosts {
		spec.Hosts = append(spec.Hosts, string(host))
	}

	for _, rule := range s.Spec.Rules {
		spec.Rules = append(spec.Rules, site.Rule{Match: matchOf(rule.Match), Result: site.Result(rule.Result)})
	}
	for _, e := range s.Spec.Expect {
		spec.Expect = append(spec.Expect, site.ExpectedText{
			Text: e.Text, Pattern: e.Pattern, PathPrefix: string(e.PathPrefix),
		})
	}

	for _, prefix := range s.Spec.RepeatablePosts {
		spec.RepeatablePosts = append(spec.RepeatablePosts, string(prefix))
	}
	for _, kind := range s.Spec.Refuse {
		spec.Refuse = append(spec.Refuse, site.Resource(kind))
	}

	if s.Spec.Robots != nil {
		spec.Robots = s.Spec.Robots.UserAgent
	}
	if s.Spec.Cooldown != nil {
		spec.CooldownSeconds = int64(s.Spec.Cooldown.Round(time.Second) / time.Second)
	}
	if s.Spec.MaxTries != nil {
		spec.MaxTries = int(*s.Spec.MaxTries)
	}
	if s.Spec.MaxTier != nil {
		spec.BarredTiers = policy.Above(policy.Tier(*s.Spec.MaxTier)) //nolint:gosec // admission allows 0 to 9
	}

	// Admission has checked the rates, so only an absent rate fails to parse, and the resulting
	// zero value means no limit.
	spec.RateLimit.Total, _ = site.ParseRate(string(s.Spec.RateLimit.Total))
	spec.RateLimit.PerExit, _ = site.ParseRate(string(s.Spec.RateLimit.PerExit))
	return spec
}

func matchOf(m v1alpha1.ResponseMatch) site.Match {
	match := site.Match{PathPrefix: m.PathPrefix, BodyContains: m.BodyContains, Header: headerOf(m.Header)}
	for _, status := range m.Status {
		match.Status = append(match.Status, int(status))
	}
	return match
}

func headerOf(h *v1alpha1.HeaderMatch) *site.HeaderMatch {
	if h == nil {
		return nil
	}
	return &site.HeaderMatch{Name: h.Name, Contains: h.Contains}
}
