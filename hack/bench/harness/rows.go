package harness

import (
	"fmt"
	"slices"
	"strings"
)

// SelectRows returns the rows that a flag names, in the order of rows. Commas or spaces separate the
// names. The name of the family, or no name at all, selects every row. An unknown name is an error.
func SelectRows[R any](rows []R, nameOf func(R) string, family, flag string) (chosen []R, err error) {
	names := strings.Fields(strings.ReplaceAll(flag, ",", " "))
	all := len(names) == 0 || slices.Contains(names, family)

	known := []string{family}
	for _, r := range rows {
		known = append(known, nameOf(r))
		if all || slices.Contains(names, nameOf(r)) {
			chosen = append(chosen, r)
		}
	}

	for _, name := range names {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("-row: there is no row %q; choose from %s", name, strings.Join(known, ", "))
		}
	}
	return chosen, nil
}
