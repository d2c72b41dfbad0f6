package doctor

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/doctor/compare"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
)

// groupName returns kind/name, with the namespace before the name unless it is the user's.
func (d *doctor) groupName(g compare.Group) string {
	kind, name, _ := strings.Cut(g.ID, "/")
	return kind + "/" + d.Installation.DisplayName(g.Namespace, name)
}

// exitLabel leaves out the namespace, which the group's name has.
func (d *doctor) exitLabel(g compare.Group, e compare.Exit) string {
	return strings.TrimPrefix(d.label(g.Namespace+"/"+e.Proxy), g.Namespace+"/")
}

func (d *doctor) printComparison(w io.Writer, r compare.Report) {
	var rows [][]any
	header := "GROUP TIER PROXY INSPECTED UNINSPECTED CONTROL"
	mirrored := false
	for _, g := range r.Groups {
		exits := g.Exits
		if len(exits) == 0 {
			exits = []compare.Exit{{}}
		}

		for _, e := range exits {
			rows = append(rows, []any{
				d.groupName(g), g.Tier, d.exitLabel(g, e),
				responseCell(e.Inspected), responseCell(e.Uninspected),
				responseCell(e.Control), responseCell(e.Mirrored),
			})
			mirrored = mirrored || e.Mirrored != compare.Response{}
		}
	}

	if mirrored {
		header += " MIRRORED"
	}
	output.Table(w, header, rows, func(row []any) []any { return row[:len(strings.Fields(header))] })
	d.printPages(w, r.Groups)
	line := func(label, text string) { fmt.Fprintf(w, "%-9s%s\n", label, output.Printable(text, "")) }
	fmt.Fprintln(w)
	line("Finding", r.Message)
	if len(r.Rules) > 0 {
		line("Rule", strings.Join(r.Rules, ", "))
	}

	for _, note := range r.Notes {
		line("Note", note)
	}
	line("Next", r.Next.Text+":")
	var words []string
	for _, word := range r.Next.Command {
		words = append(words, output.ShellQuote(word))
	}
	line("", strings.Join(words, " "))
}

// printPages lists the size and title of each response, which show a block page that no rule knows.
func (d *doctor) printPages(w io.Writer, groups []compare.Group) {
	var rows [][]any
	add := func(proxy, request string, r compare.Response) {
		size := fmt.Sprint(r.Bytes)
		if r.Partial {
			size += "+"
		}
		if r.Status != 0 {
			rows = append(rows, []any{proxy, request, size, r.Title})
		}
	}

	for _, g := range groups {
		for _, e := range g.Exits {
			proxy := d.exitLabel(g, e)
			add(proxy, "inspected", e.Inspected)
			add(proxy, "uninspected", e.Uninspected)
			add(proxy, "control", e.Control)
			add(proxy, "mirrored", e.Mirrored)
		}
	}

	if len(rows) > 0 {
		fmt.Fprintln(w)
		output.Table(w, "PROXY REQUEST BYTES TITLE", rows, func(row []any) []any { return row })
	}
}

func responseCell(r compare.Response) string {
	if r.Status == 0 {
		return cmp.Or(r.Error, string(r.Result))
	}
	return fmt.Sprintf("%d:%s", r.Status, r.Result)
}
