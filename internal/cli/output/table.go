package output

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
)

// List prints items as a JSON or YAML array, or as a table. Without items it prints the advice
// instead of a table.
func List[T any](s Streams, items []T, advice, header string, row func(T) []any) error {
	return s.Print(append([]T{}, items...), func() {
		if len(items) == 0 {
			fmt.Fprintln(s.Notes, advice)
		} else {
			Table(s.Out, header, items, row)
		}
	})
}

// Table writes aligned columns. An empty cell becomes a dash, so that scripts can split rows at blanks.
func Table[T any](w io.Writer, header string, items []T, row func(T) []any) {
	t := tabwriter.NewWriter(w, 0, 0, 3, ' ', 0)
	fmt.Fprintln(t, strings.ReplaceAll(header, " ", "\t"))
	for _, item := range items {
		var cells []string
		for _, value := range row(item) {
			cell := Printable(fmt.Sprint(value), "")
			if cell == "" {
				cell = "-"
			}
			cells = append(cells, cell)
		}
		fmt.Fprintln(t, strings.Join(cells, "\t"))
	}
	_ = t.Flush()
}

// WithColumns adds columns to a table if one of the items has a value for them. They come last, so
// that the others keep their numbers.
func WithColumns[T any](
	items []T, header string, row func(T) []any, more string, cells func(T) (_ []any, set bool),
) (string, func(T) []any) {
	for _, item := range items {
		if _, set := cells(item); set {
			return header + " " + more, func(item T) []any {
				added, _ := cells(item)
				return append(row(item), added...)
			}
		}
	}
	return header, row
}
