package cmdline

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
)

// flagName matches the start of an argument, up to the first character that no flag's name has.
var flagName = regexp.MustCompile(`^[\w-]*`)

// SuggestFlag adds to the error about an unknown flag that cmd takes this value as an argument, or
// else its most similar flags. It leaves out what follows the name of an unknown or malformed flag,
// because that can be a password. It returns other errors unchanged.
func SuggestFlag(cmd *cobra.Command, err error) error {
	if malformed, ok := errors.AsType[*pflag.InvalidSyntaxError](err); ok {
		return fmt.Errorf("bad flag syntax: %s", flagName.FindString(malformed.GetSpecifiedFlag()))
	}
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return err
	}

	// A long flag with one dash is read as shorthands, together with its value.
	shorthands := unknown.GetSpecifiedShortnames()
	dashes := "--"
	if shorthands != "" {
		dashes = "-"
	}
	name := flagName.FindString(cmp.Or(shorthands, unknown.GetSpecifiedName()))
	typed := strings.ToLower(name)
	similar := similarFlags(cmd.Flags(), typed)

	switch {
	case takesAsArgument(cmd, typed):
		return fmt.Errorf("unknown flag: %s%s; give that value without a flag; %s", dashes, name, form(cmd))
	case shorthands == "" && cmd.Flags().Lookup(name) != nil:
		return fmt.Errorf("the value of --%s belongs in the next argument or after an equals sign, as in --%[1]s=VALUE", name)
	case len(similar) > 0:
		return fmt.Errorf("unknown flag: %s%s; did you mean %s?", dashes, name, output.Either(similar))
	case shorthands != "": // The other letters can be a value, as in -pPASSWORD.
		name = unknown.GetSpecifiedName()
	}
	return fmt.Errorf("unknown flag: %s%s", dashes, name)
}

// similarFlags returns the flags with the fewest typing errors, or else those whose names contain
// typed or begin it.
func similarFlags(flags *pflag.FlagSet, typed string) []string {
	const shortestWord, mostEdits = 3, 2
	if len(typed) < shortestWord {
		return nil
	}

	var closest, partial []string
	fewestEdits := min(len(typed)/shortestWord, mostEdits)
	flags.VisitAll(func(f *pflag.Flag) {
		extendsName := len(f.Name) >= shortestWord && strings.HasPrefix(typed, f.Name)
		switch edits := editDistance(typed, f.Name); {
		case f.Hidden:
		case edits < fewestEdits:
			fewestEdits = edits
			closest = []string{"--" + f.Name}
		case edits == fewestEdits:
			closest = append(closest, "--"+f.Name)
		case extendsName, strings.Contains(f.Name, typed):
			partial = append(partial, "--"+f.Name)
		}
	})

	if len(closest) > 0 {
		return closest
	}
	return partial
}

// editDistance counts the insertions, deletions, replacements and swaps of neighbours that turn a
// into b.
func editDistance(a, b string) int {
	var beforeLast, last []int
	for i := range len(a) + 1 {
		row := make([]int, len(b)+1)
		for j := range row {
			switch {
			case i == 0, j == 0:
				row[j] = i + j
			case a[i-1] == b[j-1]:
				row[j] = last[j-1]
			case i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1]:
				row[j] = 1 + min(last[j], row[j-1], beforeLast[j-2])
			default:
				row[j] = 1 + min(last[j], row[j-1], last[j-1])
			}
		}
		beforeLast, last = last, row
	}
	return last[len(b)]
}
