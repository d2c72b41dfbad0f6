package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"unicode"

	"sigs.k8s.io/yaml"
)

// print writes value in the format of --output, or calls text without one.
func (a *app) print(w io.Writer, value any, text func()) error {
	switch a.output {
	case "json":
		e := json.NewEncoder(w)
		e.SetIndent("", "  ")
		e.SetEscapeHTML(false)
		return e.Encode(value)
	case "yaml":
		data, err := yaml.Marshal(value)
		if err == nil {
			_, err = w.Write(data)
		}
		return err
	}
	text()
	return nil
}

// table writes aligned columns. An empty cell becomes a dash, so that scripts can split rows at blanks.
func table[T any](w io.Writer, header string, items []T, row func(T) []any) {
	t := tabwriter.NewWriter(w, 0, 0, 3, ' ', 0)
	fmt.Fprintln(t, strings.ReplaceAll(header, " ", "\t"))
	for _, item := range items {
		var cells []string
		for _, value := range row(item) {
			cell := printable(fmt.Sprint(value), "")
			if cell == "" {
				cell = "-"
			}
			cells = append(cells, cell)
		}
		fmt.Fprintln(t, strings.Join(cells, "\t"))
	}
	_ = t.Flush()
}

// withColumns adds columns to a table if one of the items has a value for them. They come last, so that the others keep their numbers.
func withColumns[T any](items []T, header string, row func(T) []any, more string, cells func(T) (_ []any, set bool)) (string, func(T) []any) {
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

// printable keeps text from servers and files from controlling the terminal.
func printable(text, allowed string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) || strings.ContainsRune(allowed, r) {
			return r
		}
		return ' '
	}, text)
}

// warn prints each warning as a sentence.
func warn(w io.Writer, warnings ...string) {
	for _, warning := range warnings {
		fmt.Fprintf(w, "Warning: %s.\n", printable(warning, ""))
	}
}

func pairs[V ~string](m map[string]V) string {
	var out []string
	for _, key := range slices.Sorted(maps.Keys(m)) {
		out = append(out, key+"="+string(m[key]))
	}
	return strings.Join(out, ",")
}

func either(words []string) string {
	if len(words) < 2 {
		return strings.Join(words, "")
	}
	return strings.Join(words[:len(words)-1], ", ") + " or " + words[len(words)-1]
}

func counted(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}

// collect reads a paged list. The result is not nil, so that an empty list is [] in JSON.
func collect[T any](list iter.Seq2[T, error]) ([]T, error) {
	items := []T{}
	for item, err := range list {
		if err != nil {
			return nil, err
		}
		items = append(items, item)
	}
	return items, nil
}
