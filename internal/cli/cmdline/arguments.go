package cmdline

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
)

// The checks in this file replace Cobra's, which only count the arguments, or quote one that can be
// a proxy with its password.

// NoArguments is for a command that takes only flags.
func NoArguments(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}

	var hint string
	switch {
	case cmd.Use != cmd.Name():
		hint = "; " + form(cmd)
	case cmd.Flags().Lookup("site") != nil:
		hint = "; a site belongs after --site"
	case cmd.Flags().Lookup("target") != nil:
		hint = "; a site belongs after --target"
	}
	return fmt.Errorf("%s takes only flags%s", cmd.CommandPath(), hint)
}

// AtMostOneArgument is for a command whose only argument is optional.
func AtMostOneArgument(cmd *cobra.Command, args []string) error {
	if len(args) <= 1 {
		return nil
	}
	return fmt.Errorf("%s takes one argument, but got %d; other values belong after flags, and %s",
		cmd.CommandPath(), len(args), form(cmd))
}

// Names is for a command that is named after a kind of object, and takes one or more names.
func Names(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return nil
	}
	return fmt.Errorf("the name of the %s is missing; %s", cmd.Name(), form(cmd))
}

// OneName is like Names, for exactly one name.
func OneName(cmd *cobra.Command, args []string) error {
	if err := Names(cmd, args); err != nil {
		return err
	}
	return AtMostOneArgument(cmd, args)
}

func form(cmd *cobra.Command) string {
	return "the form is " + cmd.Parent().CommandPath() + " " + cmd.Use
}

var (
	firstFlag   = regexp.MustCompile(`[ \[]-`)
	placeholder = regexp.MustCompile(`[A-Z][A-Z-]+`)
)

// takesAsArgument reports whether cmd takes as an argument what a flag of that name would give it.
func takesAsArgument(cmd *cobra.Command, flag string) bool {
	arguments := firstFlag.Split(cmd.Use, 2)[0]
	for _, name := range placeholder.FindAllString(arguments, -1) {
		// A list comes after --proxies in epx run and epx serve.
		isList := name == "LIST" || name == "FILE"
		if strings.EqualFold(name, flag) || isList && flag == "proxies" {
			return true
		}
	}
	return false
}
