package registry

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Problem is one thing wrong with the configuration.
type Problem struct { //nolint:errname // it is named as an item in a list of problems, although it implements error
	// Line counts from 1; 0 where the problem has no line of its own.
	Line int
	// Entry names the provider, as in `provider "exits-eu"`, or gives its position in the list if
	// its name is invalid. It is empty for a problem that is not about a single provider.
	Entry string
	// Key is the path within the provider's configuration, such as "local.pools[0].listen". It is
	// empty for the provider as a whole.
	Key string
	// Text says what is wrong and what is wanted.
	Text string
}

// Error returns the line number, the provider, the key and the text on one line.
func (p *Problem) Error() string {
	var b strings.Builder
	if p.Line > 0 {
		fmt.Fprintf(&b, "line %d: ", p.Line)
	}

	for _, part := range []string{p.Entry, p.Key} {
		if part != "" {
			b.WriteString(part + ": ")
		}
	}
	b.WriteString(strings.Join(strings.Fields(p.Text), " "))
	return b.String()
}

// problems collects the errors in a configuration. The zero value is ready to use and means that
// there is no error.
type problems []*Problem

func (ps *problems) add(line int, entry, key, format string, args ...any) {
	*ps = append(*ps, &Problem{Line: line, Entry: entry, Key: key, Text: fmt.Sprintf(format, args...)})
}

// err joins the problems in the order of the file.
func (ps problems) err() error {
	slices.SortStableFunc(ps, func(a, b *Problem) int { return cmp.Compare(a.Line, b.Line) })
	errs := make([]error, len(ps))
	for i, p := range ps {
		errs[i] = p
	}
	return errors.Join(errs...)
}
