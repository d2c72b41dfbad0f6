package top

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// table turns an activity into printable text.
type table struct {
	query    client.ActivityQuery
	activity *client.Activity
	// shorten drops the namespace that needs no mention from NAMESPACE/NAME.
	shorten func(string) string
}

type column struct {
	title string
	cell  func(*client.ActivityRow) string
	// text is aligned to the left, and numbers to the right.
	text bool

	cells []string
	width int
}

// narrowestKey is the width below which a key is shortened only once no other column can be dropped.
const narrowestKey = 16

// dropOrder names the columns that a narrow terminal loses first. A site's findings repeat the
// first two.
var dropOrder = []string{
	"VIA", "PACE", "LATENCY", "FETCH", "TRIES", "QUEUE", "BANS", "TIER", "COST/H", "FAILED", "LIMITED",
}

func (t table) columns() []*column {
	inspected := func(cell func(*client.InspectedActivity) string) func(*client.ActivityRow) string {
		return func(r *client.ActivityRow) string {
			if r.Inspected == nil {
				return ""
			}
			return cell(r.Inspected)
		}
	}
	columns := []*column{
		{title: strings.ToUpper(string(t.query.By)), cell: t.keyCell, text: true},
		{title: "PAGES/S", cell: rateCell},
		{title: "FAILED", cell: func(r *client.ActivityRow) string { return strconv.FormatInt(r.Failures, 10) }},
		{
			title: "BANNED",
			cell:  func(r *client.ActivityRow) string { return triesShareCell(r, diagnosis.SharesOf(r).Banned) },
		},
		{
			title: "LIMITED",
			cell:  func(r *client.ActivityRow) string { return triesShareCell(r, diagnosis.SharesOf(r).Limited) },
		},
		{title: "TRIES", cell: inspected(triesCell)},
	}

	if t.query.By == client.ActivityByExit { // An exit is not to blame for a queue or for earlier tries.
		columns = append(columns, &column{title: "FETCH", cell: inspected(fetchCell)})
	} else {
		columns = append(columns, &column{title: "LATENCY", cell: inspected(latencyCell)})
	}

	if t.query.By == client.ActivityBySite {
		columns = append(columns, &column{title: "PACE", cell: paceCell}, &column{title: "QUEUE", cell: queueCell})
	} else {
		columns = append(columns, &column{
			title: "BANS",
			cell:  func(r *client.ActivityRow) string { return strconv.FormatInt(r.Bans, 10) },
		})
	}

	return append(columns, &column{title: "TIER", cell: tierCell}, &column{title: "COST/H", cell: costCell}, &column{
		title: "VIA",
		cell:  t.viaCell,
		text:  true,
	})
}

// lines returns the header, and for each row its line and those of its findings. None is wider than
// width, unless that is tiny.
func (t table) lines(width int) (header string, rows [][]string) {
	columns := t.columns()
	for _, c := range columns {
		c.width = len(c.title)
		for i := range t.activity.Rows {
			cell := output.Printable(c.cell(&t.activity.Rows[i]), "")
			if cell == "" {
				cell = "-"
			}
			c.cells = append(c.cells, cell)
			c.width = max(c.width, utf8.RuneCountInString(cell))
		}
	}

	columns, gap := fitColumns(columns, width)
	line := func(cell func(*column) string) string {
		cells := make([]string, len(columns))
		for i, c := range columns {
			cells[i] = c.pad(cell(c))
		}
		return strings.TrimRight(strings.Join(cells, strings.Repeat(" ", gap)), " ")
	}

	for i := range t.activity.Rows {
		own := line(func(c *column) string { return c.cells[i] })
		row := &t.activity.Rows[i]
		rows = append(rows, slices.Concat([]string{own}, wrapText(t.findings(row), "  ", width),
			wrapText(diagnosis.Evidence(row), "  ", width)))
	}
	return line(func(c *column) string { return c.title }), rows
}

// findings says in words what slows down a row or makes it expensive. It is empty if nothing does.
func (t table) findings(row *client.ActivityRow) string {
	switch {
	case row.NeverServed:
		return "has served no page"
	case t.query.By == client.ActivityBySite:
		return strings.Trim(diagnosis.Describe(row, t.shorten).Summary()+"; "+usableProxies(row.Exits), "; ")
	case !row.CooldownUntil.IsZero():
		return "in cooldown until " + row.CooldownUntil.Local().Format(time.TimeOnly)
	}
	return ""
}

// usableProxies is empty unless the gateways pass over some proxy. exits can be nil.
func usableProxies(exits *client.SiteExits) string {
	if exits == nil || exits.Usable == exits.Available {
		return ""
	}
	return fmt.Sprintf("%d of %s can be used", exits.Usable, output.Counted(exits.Available, "proxy", "proxies"))
}

// fitColumns drops columns and narrows the first until they fit into width, and returns the gap
// between two.
func fitColumns(columns []*column, width int) (_ []*column, gap int) {
	key := columns[0]
	roomForKey := func(gap int) int {
		room := width
		for _, c := range columns[1:] {
			room -= gap + c.width
		}
		return room
	}

	for _, title := range dropOrder {
		if roomForKey(1) < min(key.width, narrowestKey) {
			columns = slices.DeleteFunc(columns, func(c *column) bool { return c.title == title })
		}
	}

	if roomForKey(2) >= key.width {
		return columns, 2
	}
	key.width = max(min(key.width, roomForKey(1)), len(key.title))
	return columns, 1
}

// pad gives cell the column's width. It keeps the end of a long one, because that tells both hosts
// and a pool's members apart.
func (c *column) pad(cell string) string {
	if runes := []rune(cell); len(runes) > c.width {
		return ".." + string(runes[len(runes)-c.width+2:])
	}
	if c.text {
		return fmt.Sprintf("%-*s", c.width, cell)
	}
	return fmt.Sprintf("%*s", c.width, cell)
}

// wrapText breaks printable text between words. The first line begins with prefix, and the others
// with as many blanks.
func wrapText(text, prefix string, width int) (lines []string) {
	for word := range strings.FieldsSeq(output.Printable(text, "")) {
		last := len(lines) - 1
		if last >= 0 && utf8.RuneCountInString(lines[last])+1+utf8.RuneCountInString(word) <= width {
			lines[last] += " " + word
			continue
		}
		lines = append(lines, prefix+word)
		prefix = strings.Repeat(" ", len(prefix))
	}
	return lines
}

// summary describes the whole activity in one sentence.
func (t table) summary() string {
	a := t.activity
	scope := ""
	if t.query.Site != "" {
		scope = " for " + t.query.Site
	}
	if len(a.Rows) == 0 {
		return "No requests" + scope + " have passed a gateway in the last 30 seconds."
	}
	if a.Total.Requests+a.Total.Bans+a.Total.BytesDown == 0 {
		return "No request" + scope + " has ended in the last 30 seconds."
	}

	rows := output.Counted(len(a.Rows)+a.Omitted, string(t.query.By), string(t.query.By)+"s")
	if a.Omitted > 0 {
		rows = fmt.Sprintf("The busiest %d of %s", len(a.Rows), rows)
	}
	return fmt.Sprintf("%s%s in the last %.0fs: %s pages/s, %d failed, %s, hourly cost %s",
		rows, scope, a.WindowSeconds,
		rateText(a.Total.PerSecond), a.Total.Failures,
		output.Counted(int(a.Total.Bans), "ban", "bans"), costCell(&a.Total))
}

// legend explains the mark of rateCell if a row has it, counts the hosts that broad crawls have
// given up, and says how to overrule a slowdown.
func (t table) legend() string {
	var sentences []string
	if slices.ContainsFunc(t.activity.Rows, func(r client.ActivityRow) bool { return onlyTunnels(&r) }) {
		sentences = append(sentences, "* counts tunnels. To see pages and blocks, crawl with epx run --inspect.")
	}
	if line := diagnosis.NeverServed(t.activity.Total.Findings); line != "" {
		sentences = append(sentences, output.Printable(line, "")+".")
	}

	if slices.ContainsFunc(t.activity.Rows, func(r client.ActivityRow) bool {
		return diagnosis.Describe(&r, t.shorten).Slowdown != nil
	}) {
		sentences = append(sentences, diagnosis.OverruleInBrief)
	}
	return strings.Join(sentences, " ")
}
