// Package cmdline has the building blocks of a command line: parent commands, types of flags, and
// readers of the values that several commands take.
package cmdline

import (
	"errors"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
)

// Parent returns a command that only holds others.
func Parent(use, short string, children ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short, RunE: NeedsChild}
	cmd.FParseErrWhitelist.UnknownFlags = true // They belong to the missing command.
	cmd.AddCommand(children...)
	return cmd
}

// NeedsChild replaces Cobra's default, which prints the help and succeeds after a misspelled command.
func NeedsChild(cmd *cobra.Command, _ []string) error {
	var names []string
	for _, c := range cmd.Commands() {
		names = append(names, c.Name())
	}
	return exit.Usagef("%s must be followed by %s", cmd.CommandPath(), output.Either(names))
}

// Given reports whether the user has set a flag. It tells a zero value from an absent flag.
type Given func(flag string) bool

// Number returns nil unless the flag was set.
func (given Given) Number(flag string, value int32) *int32 {
	if !given(flag) {
		return nil
	}
	return &value
}

// Duration returns nil unless the flag was set.
func (given Given) Duration(flag string, value time.Duration) *v1alpha1.Duration {
	if !given(flag) {
		return nil
	}
	return v1alpha1.NewDuration(value)
}

// SetDefaults sets the flags that f has and that the user has not given.
func SetDefaults(f *pflag.FlagSet, values map[string]string) (err error) {
	for name, value := range values {
		if f.Lookup(name) != nil && !f.Changed(name) {
			err = errors.Join(err, f.Set(name, value))
		}
	}
	return err
}
