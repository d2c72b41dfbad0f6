package cli

import (
	"fmt"
	"maps"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/importer"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/standalone"
)

// canSave reports whether a flag of cmd describes the installation, and not one start of it.
func canSave(cmd *cobra.Command, name string) bool {
	f := cmd.LocalFlags().Lookup(name)
	return name == "namespace" || f != nil && !f.Hidden && !slices.Contains([]string{"save", "detach", "demo", "help"}, name)
}

// givenFlags returns those that can be saved, with absolute paths.
func givenFlags(cmd *cobra.Command) (given standalone.Flags, err error) {
	given = standalone.Flags{}
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if !canSave(cmd, f.Name) {
			return
		}
		given[f.Name] = []string{f.Value.String()}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			given[f.Name] = slices.Clone(list.GetSlice())
		}
	})
	for name, values := range given {
		for i, value := range values {
			if !namesFile(name, value) {
				continue
			}
			if values[i], err = filepath.Abs(value); err != nil {
				return nil, err
			}
		}
	}
	return given, nil
}

func namesFile(flag, value string) bool {
	if flag == importer.ProxiesFlag {
		return importer.IsPath(value)
	}
	return value != "" && value != "-" && (flag == "filename" || strings.HasSuffix(flag, "-file"))
}

// takeFlags sets the saved flags that the command line does not have, and describes them without their secrets.
func takeFlags(cmd *cobra.Command, saved standalone.Flags) (taken []string, _ error) {
	for _, name := range slices.Sorted(maps.Keys(saved)) {
		if !canSave(cmd, name) {
			return nil, fmt.Errorf("%s cannot save a flag %q", cmd.CommandPath(), name)
		}
		if cmd.Flags().Changed(name) {
			continue
		}
		f := cmd.Flags().Lookup(name)
		for _, value := range saved[name] {
			if err := f.Value.Set(value); err != nil {
				return nil, fmt.Errorf("--%s: %w", name, err)
			}
			f.Changed = true
			taken = append(taken, shellQuote("--"+name+"="+withoutSecrets(name, value)))
		}
	}
	return taken, nil
}

// withoutSecrets leaves only the scheme and the host of a URL that ends a value.
func withoutSecrets(flag, value string) string {
	if flag == importer.ProxyFlag && value != "env" { // A proxy's password need not be where a URL has it.
		return "..."
	}
	before, rest, isURL := strings.Cut(value, "://")
	if !isURL {
		return value
	}
	u, err := url.Parse("//" + rest)
	switch {
	case err != nil:
		return before + "://..."
	case u.Host == rest:
		return value
	}
	return before + "://" + u.Host + "/..."
}
