package provider

import (
	"cmp"
	"maps"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/yamledit"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// entry is one provider of the file, or a mapping inside it.
type entry map[string]any

func (e entry) text(key string) string {
	text, _ := e[key].(string)
	return text
}

func (e entry) child(key string) entry {
	child, _ := e[key].(map[string]any)
	return child
}

// edit replaces the mapping under key with a copy, and returns that.
func (e entry) edit(key string) entry {
	child := map[string]any{}
	maps.Copy(child, e.child(key))
	e[key] = child
	return child
}

// block returns the keys of the provider's type.
func (e entry) block() entry { return e.child(e.text("type")) }

// sameScope reports whether two versions of a provider look for their instances in the same place.
func sameScope(a, b entry) bool {
	return !slices.ContainsFunc([]string{"project", "team", "account", "region", "endpoint"}, func(key string) bool {
		return a.block().text(key) != b.block().text(key)
	})
}

// document is a providers file and the place of one provider in it.
type document struct {
	data   []byte
	values map[string]any
	// old is nil if the file lacks the provider. others are all the rest.
	old    entry
	others []any
}

func readDocument(data []byte, name string) (d document, err error) {
	d.data = data
	if d.values, err = yamledit.Decode(data); err != nil {
		return d, err
	}
	providers, _ := d.values["providers"].([]any)
	for _, item := range providers {
		if e, _ := item.(map[string]any); d.old == nil && entry(e).text("name") == name {
			d.old = e
		} else {
			d.others = append(d.others, item)
		}
	}
	return d, nil
}

// with returns the file with e as the provider.
func (d document) with(e entry) ([]byte, error) {
	want := maps.Clone(d.values)
	want["providers"] = append(slices.Clone(d.others), map[string]any(e))
	return yamledit.Rewrite(d.data, want)
}

// kindOf returns the provider's type, and checks that the flags apply to it.
func (o *CreateOptions) kindOf(old entry) (string, error) {
	kind := cmp.Or(old.text("type"), o.kind)
	_, known := clouds[kind]
	switch {
	case old == nil && kind == "":
		return "", exit.Usagef("there is no provider %s yet, so --type is required: %s", o.name, typeNames)
	case !known || o.kind != "" && o.kind != kind:
		return "", exit.Usagef("the provider %s exists and has the type %q; choose another name", o.name, kind)
	case old == nil && len(o.networks) == 0:
		return "", exit.Usagef("--source-range is required, because the firewall admits only those addresses; %s", whichAddress)
	case o.region != "" && kind != "aws" && kind != "gcp":
		return "", exit.Usagef("a provider of the type %s covers all regions; pass --region to epx create pool instead", kind)
	case o.project != "" && kind != "gcp":
		return "", exit.Usagef("--project is only for the type gcp")
	case o.attachedAccount && kind != "gcp":
		return "", exit.Usagef("--attached-account is only for the type gcp")
	case o.vpc != vpc{} && kind != "gcp":
		return "", exit.Usagef("--network and --subnetwork are only for the type gcp")
	case len(o.subnets) > 0 && kind != "aws":
		return "", exit.Usagef("--subnet is only for the type aws")
	}
	if err := provider.CheckPublicClients(o.networks); err != nil && old.block().text("addressType") != "internal" {
		return "", exit.Usagef("--source-range: %w; %s", err, whichAddress)
	}
	return kind, nil
}

// draft returns a copy of old with what the flags and the environment say. The region and project of the environment apply only to a
// new provider, because a shell often has them set for other work.
func (o *CreateOptions) draft(old entry, kind string, a account) (entry, error) {
	e, region, project := maps.Clone(old), o.region, o.project
	if old == nil {
		e = entry{"name": o.name, "type": kind, "maxInstances": defaultMaxInstances}
		region, project = cmp.Or(region, a.region), cmp.Or(project, a.project)
	}
	if o.setsMax {
		e["maxInstances"] = o.maxInstances
	}
	block := e.edit(kind)
	if kind == "gcp" && region != "" {
		block["regions"], region = []any{region}, ""
	}
	for key, value := range map[string]string{"region": region, "project": project, "endpoint": a.endpoint} {
		if value != "" {
			block[key] = value
		}
	}
	if kind == "gcp" && block.text("project") == "" {
		return nil, exit.Usagef("pass --project or set GOOGLE_CLOUD_PROJECT")
	}
	if err := o.vpc.apply(block); err != nil {
		return nil, err
	}
	if len(o.networks) > 0 {
		var ranges []any
		for _, network := range o.networks {
			ranges = append(ranges, network.String())
		}
		firewall := block.edit("firewall")
		firewall["manage"], firewall["sourceRanges"] = true, ranges
	}
	return e, nil
}

// placement returns the flag that epx create pool needs for this provider, with an example.
func (e entry) placement() string {
	switch e.text("type") {
	case "hetzner":
		return "--region fsn1"
	case "digitalocean":
		return "--region fra1"
	case "aws":
		zones := slices.Sorted(maps.Keys(e.block().child("subnets")))
		return "--zone " + cmp.Or(zones...)
	}
	region := "europe-west3"
	if regions, _ := e.block()["regions"].([]any); len(regions) > 0 {
		region, _ = regions[0].(string)
	}
	return "--zone " + region + "-b" // Some regions have no zone a.
}
