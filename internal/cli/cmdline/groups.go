package cmdline

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// FlagGroup is a section of a command's help.
type FlagGroup struct {
	Title string
	// Flags are shown in this order.
	Flags []string
	// TakesRest adds the flags that no group names, so that the help never omits a new flag.
	TakesRest bool
}

// GroupFlags makes the help of cmd, which has no subcommands, list its flags by purpose. One of the
// groups must take the rest. Such a help is long, so it only names the global flags.
func GroupFlags(cmd *cobra.Command, groups []FlagGroup) {
	cmd.SetUsageFunc(func(cmd *cobra.Command) error {
		w := cmd.OutOrStderr()
		fmt.Fprintf(w, "Usage:\n  %s\n\nExamples:\n%s\n", cmd.UseLine(), cmd.Example)
		for _, g := range groups {
			fmt.Fprintf(w, "\n%s:\n%s", g.Title, usages(g.pick(cmd.LocalFlags(), groups)))
		}
		_, err := fmt.Fprintf(w, "\nGlobal Flags:\n  %s\n  %s --help describes these.\n",
			names(cmd.InheritedFlags()), cmd.Root().CommandPath())
		return err
	})
}

// pick returns the flags that belong to g.
func (g FlagGroup) pick(all *pflag.FlagSet, groups []FlagGroup) *pflag.FlagSet {
	own := &pflag.FlagSet{}
	for _, name := range g.Flags {
		if f := all.Lookup(name); f != nil {
			own.AddFlag(f)
		}
	}

	all.VisitAll(func(f *pflag.Flag) {
		named := slices.ContainsFunc(groups, func(other FlagGroup) bool { return slices.Contains(other.Flags, f.Name) })
		if g.TakesRest && !named {
			own.AddFlag(f)
		}
	})
	return own
}

// names lists the flags on one line, in the form "--api, -o/--output".
func names(flags *pflag.FlagSet) string {
	var all []string
	flags.VisitAll(func(f *pflag.Flag) {
		name := "--" + f.Name
		if f.Shorthand != "" {
			name = "-" + f.Shorthand + "/" + name
		}
		all = append(all, name)
	})
	return strings.Join(all, ", ")
}

// usages leaves out the optional value of a switch, and keeps the columns aligned.
func usages(flags *pflag.FlagSet) string {
	const value = "[=true|false]"
	return strings.ReplaceAll(flags.FlagUsages(), value, strings.Repeat(" ", len(value)))
}
