package provider

import (
	"cmp"
	"maps"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/yamledit"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/catalog"
)

// entry is one provider of the file.
type entry = catalog.Block

// blockOf returns the keys of the provider's type.
func blockOf(e entry) catalog.Block { return e.Child(e.Text("type")) }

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
		if e, _ := item.(map[string]any); d.old == nil && entry(e).Text("name") == name {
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

// typeOf returns the provider's type, which is a cloud, and checks that the flags apply to it.
func (o *CreateOptions) typeOf(old entry) (catalog.Type, error) {
	t := catalog.Lookup(cmp.Or(old.Text("type"), o.kind))
	switch {
	case old == nil && t.Name == "":
		return t, exit.Usagef("there is no provider %s yet, so --type is required: %s", o.name, typeNames())
	case t.Cloud == nil || o.kind != "" && o.kind != t.Name:
		return t, exit.Usagef("the provider %s exists and has the type %q; choose another name", o.name, t.Name)
	case old == nil && len(o.networks) == 0:
		return t, exit.Usagef("--source-range is required, because the firewall admits only those addresses; %s",
			whichAddress)
	}

	if err := checkCloudFlags(t, o.cloudFlags); err != nil {
		return t, err
	}
	if err := provider.CheckPublicClients(o.networks); err != nil && blockOf(old).Text("addressType") != "internal" {
		return t, exit.Usagef("--source-range: %w; %s", err, whichAddress)
	}
	return t, nil
}

// draft returns a copy of old with what the flags and the environment say.
func (o *CreateOptions) draft(old entry, t catalog.Type, in catalog.Input, a catalog.Account) (entry, error) {
	e := maps.Clone(old)
	if old == nil {
		e = entry{"name": o.name, "type": t.Name, "maxInstances": defaultMaxInstances}
	}
	if o.setsMax {
		e["maxInstances"] = o.maxInstances
	}

	block := e.Edit(t.Name)
	setup := t.Cloud.Setup
	if endpoint := in.Variable(setup.EndpointVariable); endpoint != "" {
		block["endpoint"] = endpoint
	}

	if setup.Configure != nil {
		if err := setup.Configure(block, in, a); err != nil {
			return nil, exit.WithCode(exit.Invalid, err)
		}
	}

	if len(o.networks) > 0 {
		var ranges []any
		for _, network := range o.networks {
			ranges = append(ranges, network.String())
		}
		firewall := block.Edit("firewall")
		firewall["manage"], firewall["sourceRanges"] = true, ranges
	}
	return e, nil
}
