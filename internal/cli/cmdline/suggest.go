package cmdline

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
)

// SuggestFlag adds to the error about an unknown flag that cmd takes this value as an argument, or
// else its most similar flags. It returns other errors unchanged.
func SuggestFlag(cmd *cobra.Command, err error) error {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return err
	}

	// A long flag with one dash is read as shorthands, together with its value, which can be a password.
	shorthands, _, _ := strings.Cut(unknown.GetSpecifiedShortnames(), "=")
	if len(shorthands) > 1 {
		err = fmt.Errorf("unknown flag: -%s", shorthands)
	}

	typed := strings.ToLower(cmp.Or(shorthands, unknown.GetSpecifiedName()))
	if takesAsArgument(cmd, typed) {
		return fmt.Errorf("%w; give that value without a flag; %s", err, form(cmd))
	}

	similar := similarFlags(cmd.Flags(), typed)
	if len(similar) == 0 {
		return err
	}
	return fmt.Errorf("%w; did you mean %s?", err, output.Either(similar))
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
