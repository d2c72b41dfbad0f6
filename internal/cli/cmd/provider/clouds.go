package provider

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/catalog"
)

// clouds returns the types that the command can set up.
func clouds() []catalog.Type {
	return slices.DeleteFunc(catalog.All(), func(t catalog.Type) bool { return t.Cloud == nil })
}

func cloudNames() (names []string) {
	for _, t := range clouds() {
		names = append(names, t.Name)
	}
	return names
}

// typeNames lists the values of --type: the cloud of the examples, and then the others by name.
func typeNames() string {
	names := cloudNames()
	slices.Sort(names[1:])
	last := len(names) - 1
	return strings.Join(names[:last], ", ") + " or " + names[last]
}

// variablesHelp returns the table of each cloud's environment variables.
func variablesHelp() string {
	const width = 13
	var b strings.Builder
	for _, t := range clouds() {
		help := strings.ReplaceAll(t.Cloud.Setup.Help, "\n", "\n"+strings.Repeat(" ", width+3))
		fmt.Fprintf(&b, "  %-*s %s\n", width, t.Name, help)
	}
	return b.String()
}

func regionUsage() string {
	var types []string
	for _, t := range clouds() {
		switch t.Cloud.Setup.Region {
		case catalog.AllRegions:
		case catalog.RegionOptional:
			types = append(types, t.Name)
		case catalog.RegionRequired:
			types = append(types, t.Name+", which needs one")
		}
	}
	return "the `REGION` of all VMs; only for " + strings.Join(types, ", and ")
}

// cloudFlags returns --region and the flags of all clouds.
func cloudFlags() []catalog.Flag {
	flags := []catalog.Flag{{Name: "region", Usage: regionUsage()}}
	for _, t := range clouds() {
		flags = append(flags, slices.Concat(t.Cloud.Setup.Flags...)...)
	}
	return flags
}

func registerCloudFlags(set *pflag.FlagSet) {
	for _, flag := range cloudFlags() {
		switch flag.Kind {
		case catalog.Text:
			set.String(flag.Name, "", flag.Usage)
		case catalog.Switch:
			set.Bool(flag.Name, false, flag.Usage)
		case catalog.List:
			set.StringSlice(flag.Name, nil, flag.Usage)
		}
	}
}

// readCloudFlags checks the form of the clouds' flags, and returns them as catalog.Input.Flags.
func readCloudFlags(set *pflag.FlagSet) (map[string][]string, error) {
	values := map[string][]string{}
	for _, flag := range cloudFlags() {
		parsed := set.Lookup(flag.Name)
		text := parsed.Value.String()
		if parsed.Changed && flag.Form != nil && !flag.Form.MatchString(text) {
			return nil, exit.Usagef("--%s must be %s", flag.Name, flag.Want)
		}

		if list, ok := parsed.Value.(pflag.SliceValue); ok {
			values[flag.Name] = list.GetSlice()
		} else if text != parsed.DefValue {
			values[flag.Name] = []string{text}
		}
	}
	return values, nil
}

// checkCloudFlags rejects the flags that the cloud t does not take.
func checkCloudFlags(t catalog.Type, values map[string][]string) error {
	if len(values["region"]) > 0 && t.Cloud.Setup.Region == catalog.AllRegions {
		return exit.Usagef("a provider of the type %s covers all regions; pass --region to epx create pool instead",
			t.Name)
	}

	given := func(flag catalog.Flag) bool { return len(values[flag.Name]) > 0 }
	for _, other := range clouds() {
		for _, group := range other.Cloud.Setup.Flags {
			if other.Name != t.Name && slices.ContainsFunc(group, given) {
				return onlyForType(other.Name, group)
			}
		}
	}
	return nil
}

func onlyForType(typeName string, group []catalog.Flag) error {
	var names []string
	for _, flag := range group {
		names = append(names, "--"+flag.Name)
	}

	verb := "is"
	if len(group) > 1 {
		verb = "are"
	}
	return exit.Usagef("%s %s only for the type %s", strings.Join(names, " and "), verb, typeName)
}
