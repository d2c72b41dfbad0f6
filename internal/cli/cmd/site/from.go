package site

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/served"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/change"
)

// withCopiedSettings completes own, which is what the other flags say, with the settings of the
// Site of --from.
func (o *CreateOptions) withCopiedSettings(ctx context.Context, own v1alpha1.SiteSpec) (v1alpha1.SiteSpec, error) {
	if own.HostsWithHeader != nil {
		return own, exit.Usagef("--hosts-with-header cannot be combined with --from")
	}

	c, namespace, err := o.lister(ctx)
	if err != nil {
		return own, err
	}

	var all v1alpha1.SiteList
	if err := c.List(ctx, &all, kube.InNamespace(namespace)); err != nil {
		return own, fmt.Errorf("--from: %w", err)
	}

	i := slices.IndexFunc(all.Items, func(s v1alpha1.Site) bool { return s.Name == o.from })
	if i < 0 {
		return own, exit.NotFoundf("--from: there is no site %q in the namespace %s; epx get sites lists them",
			o.from, namespace)
	}
	return overlay(all.Items[i].Spec, own, o.given)
}

// lister returns the reader of the Sites in use, and the namespace of the new one.
func (o *CreateOptions) lister(ctx context.Context) (change.Lister, string, error) {
	store, err := served.Open(o.Installation)
	if err != nil {
		return nil, "", err
	}
	if store != nil {
		return store, store.Namespace, nil
	}
	return o.Installation.Kube(ctx)
}

// overlay returns base for the hosts of own. A single value of own replaces that of base, and a
// list of own precedes that of base.
func overlay(base, own v1alpha1.SiteSpec, given cmdline.Given) (v1alpha1.SiteSpec, error) {
	// The fields are merged as JSON, which omits those that no flag has set, so that a new field
	// needs no code here.
	values, err := json.Marshal(own)
	if err != nil {
		return own, err
	}
	spec := *base.DeepCopy()
	if err := json.Unmarshal(values, &spec); err != nil {
		return own, err
	}
	spec.Hosts = own.Hosts
	spec.HostsWithHeader = nil
	// It has no effect in a Site for *, so a copy would turn verification off for a host that had it.
	spec.InsecureSkipVerify = own.InsecureSkipVerify
	spec.Rules = slices.Concat(own.Rules, base.Rules)
	spec.Expect = slices.Concat(own.Expect, base.Expect)
	spec.RepeatablePosts = slices.Concat(own.RepeatablePosts, base.RepeatablePosts)
	spec.Refuse = slices.Concat(own.Refuse, base.Refuse)

	// JSON also omits a flag that is given as false.
	if given("mirror") {
		spec.Mirror = own.Mirror
	}
	if given("streaming") {
		spec.Streaming = own.Streaming
	}
	if given("passthrough") {
		spec.Passthrough = own.Passthrough
	}
	if given("no-learning") {
		spec.Learning = own.Learning
	}
	return spec, nil
}
