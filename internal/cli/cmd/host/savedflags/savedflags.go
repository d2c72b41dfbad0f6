// Package savedflags converts between a command line and the flags that --save keeps in the data
// directory.
package savedflags

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/importer"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/manifest"
)

// FilesFlag is the long name of -f.
const FilesFlag = "filename"

// Set is the flags of one command.
type Set struct {
	command    string
	all, local *pflag.FlagSet
}

// Of returns the flags of cmd, whose command line has been parsed.
func Of(cmd *cobra.Command) Set {
	return Set{command: cmd.CommandPath(), all: cmd.Flags(), local: cmd.LocalFlags()}
}

// canSave reports whether a flag describes the installation, and not one start of it.
func (s Set) canSave(name string) bool {
	f := s.local.Lookup(name)
	return name == "namespace" ||
		f != nil && !f.Hidden && !slices.Contains([]string{"save", "detach", "demo", "force", "help"}, name)
}

// Given returns the given flags that can be saved, with absolute paths. After Take, they include
// the taken ones.
func (s Set) Given() (given standalone.Flags, err error) {
	given = standalone.Flags{}
	s.all.VisitAll(func(f *pflag.Flag) {
		if !f.Changed || !s.canSave(f.Name) {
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

// Default returns the value of a flag that is not given.
func (s Set) Default(name string) string { return s.all.Lookup(name).DefValue }

// Digest identifies the values of a flag, as Given returns them, without showing a secret.
func Digest(name string, values []string) string {
	if name == FilesFlag { // Their order has no effect.
		values = slices.Compact(slices.Sorted(slices.Values(values)))
	}
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%q", values)))
}

// DroppedFiles returns a warning for each saved file that a start lacks, because a given flag
// replaces all saved values of its name.
func DroppedFiles(saved, given standalone.Flags) (warnings []string) {
	for _, name := range slices.Sorted(maps.Keys(given)) {
		for _, path := range saved[name] {
			inDirectory := manifest.HasFileName(filepath.Base(path)) && slices.Contains(given[name], filepath.Dir(path))
			switch {
			case !namesFile(name, path) || inDirectory || slices.Contains(given[name], path):
			case name == FilesFlag:
				warnings = append(warnings,
					fmt.Sprintf("-f replaces the saved files, so this start lacks %s; to keep it, start again with -f for that file too", path))
			default:
				warnings = append(warnings,
					fmt.Sprintf("--%s replaces the saved value, so this start lacks %s", name, path))
			}
		}
	}
	return warnings
}

func namesFile(flag, value string) bool {
	if flag == importer.ProxiesFlag {
		return importer.IsPath(value)
	}
	return value != "" && value != "-" && (flag == FilesFlag || strings.HasSuffix(flag, "-file"))
}

// Take sets the saved flags that the command line does not have, and describes them without their
// secrets.
func (s Set) Take(saved standalone.Flags) (taken []string, _ error) {
	for _, name := range slices.Sorted(maps.Keys(saved)) {
		if !s.canSave(name) {
			return nil, fmt.Errorf("%s cannot save a flag %q", s.command, name)
		}
		if s.all.Changed(name) {
			continue
		}

		f := s.all.Lookup(name)
		for _, value := range saved[name] {
			if err := f.Value.Set(value); err != nil {
				return nil, fmt.Errorf("--%s: %w", name, err)
			}
			f.Changed = true
			taken = append(taken, output.ShellQuote("--"+name+"="+withoutSecrets(name, value)))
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
