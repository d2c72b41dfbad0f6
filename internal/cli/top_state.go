package cli

import (
	"fmt"
	"slices"
	"time"

	"github.com/gdamore/tcell/v2"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	// staleAfter is the age from which a sample is shown with its age although no request has failed.
	staleAfter = 3 * time.Second
	topKeys    = "q quit  s sites  e exits  p principals  Up/Down scroll"
)

// topState is what the live view shows. It does no I/O.
type topState struct {
	query client.ActivityQuery
	// site is the value of --site.
	site    string
	shorten func(string) string
	// samples has the last one of each view, so that the keys keep working while the operator is away.
	samples map[client.ActivityQuery]takenSample
	// failure is that of the last request, or nil.
	failure  error
	problems []string
	budgets  string

	// selected is the key of the selected row. Until a key moves it, it is empty, and the first row is selected.
	selected string
	// first is the first visible line of the table, and pageRows is how many rows were visible.
	first, pageRows int
}

type takenSample struct {
	client.Activity
	at time.Time
}

// topLine is one line of the screen.
type topLine struct {
	text  string
	style tcell.Style
}

// tcell leaves out the colours if NO_COLOR is set.
var (
	topPlain    = tcell.StyleDefault
	topHeading  = topPlain.Bold(true)
	topSelected = topPlain.Reverse(true)
	topFinding  = topPlain.Foreground(tcell.ColorTeal)
	topAlarm    = topPlain.Foreground(tcell.ColorMaroon).Bold(true)
)

func newTopState(q client.ActivityQuery, first client.Activity, shorten func(string) string) *topState {
	q.Limit = topLiveRows
	return &topState{query: q, site: q.Site, shorten: shorten, samples: map[client.ActivityQuery]takenSample{q: {first, time.Now()}}}
}

// press applies a key, and reports whether it ends the program.
func (s *topState) press(key *tcell.EventKey) (quit bool) {
	rows := s.samples[s.query].Rows
	switch k, r := key.Key(), key.Rune(); {
	case k == tcell.KeyCtrlC || r == 'q':
		return true
	case k == tcell.KeyEscape || r == 's':
		s.show(client.ActivityBySite, s.site)
	case r == 'e':
		s.show(client.ActivityByExit, s.site)
	case r == 'p':
		s.show(client.ActivityByPrincipal, s.site)
	case k == tcell.KeyEnter && s.query.By == client.ActivityBySite && len(rows) > 0:
		// The row (other) stands for many hosts.
		if host, err := canonicalTarget(rows[s.position()].Key); err == nil {
			s.show(client.ActivityByExit, host)
		}
	case k == tcell.KeyUp || r == 'k':
		s.move(-1)
	case k == tcell.KeyDown || r == 'j':
		s.move(1)
	case k == tcell.KeyPgUp:
		s.move(-s.pageRows)
	case k == tcell.KeyPgDn:
		s.move(s.pageRows)
	case k == tcell.KeyHome:
		s.selected = ""
	case k == tcell.KeyEnd:
		s.move(len(rows))
	}
	return false
}

func (s *topState) show(by client.ActivityBy, site string) {
	s.selected = ""
	if s.query.Site != s.site {
		delete(s.samples, s.query)
		s.selected = s.query.Site
	}
	s.query.By = by
	s.query.Site = site
}

// position returns the index of the selected row.
func (s *topState) position() int {
	return max(0, slices.IndexFunc(s.samples[s.query].Rows, func(r client.ActivityRow) bool { return r.Key == s.selected }))
}

func (s *topState) move(by int) {
	if rows := s.samples[s.query].Rows; len(rows) > 0 {
		s.selected = rows[min(max(s.position()+by, 0), len(rows)-1)].Key
	}
}

// screen returns the lines of a screen of that size, and scrolls to the selected row.
func (s *topState) screen(width, height int, now time.Time) []topLine {
	sample, sampled := s.samples[s.query]
	t := topTable{s.query, &sample.Activity, s.shorten}
	summary := "Waiting for the operator."
	if sampled {
		summary = t.summary()
	}
	lines := styledLines(wrapText(summary, "", width), topHeading)
	lines = append(lines, styledLines(wrapText(s.budgets, "", width), topPlain)...)
	lines = append(lines, styledLines(s.alarms(width, height/3, now), topAlarm)...)
	footer := styledLines(wrapText(t.legend(), "", width), topPlain)
	footer = append(footer, topLine{s.keys(), topHeading})
	if len(sample.Rows) > 0 {
		header, rows := t.lines(width)
		lines = append(lines, topLine{}, topLine{header, topHeading})
		lines = append(lines, s.visible(rows, max(1, height-len(lines)-len(footer)))...)
	}
	return slices.Concat(lines, make([]topLine, max(0, height-len(lines)-len(footer))), footer)
}

// alarms returns the lines about an outage and about the problems, of which there are at most about most.
func (s *topState) alarms(width, most int, now time.Time) (lines []string) {
	sample, sampled := s.samples[s.query]
	if age := now.Sub(sample.at); sampled && (s.failure != nil || age > staleAfter) {
		lines = wrapText(fmt.Sprintf("This sample is %s old; waiting for the operator.", age.Round(time.Second)), "! ", width)
	}
	if s.failure != nil {
		reason := wrapText(s.failure.Error(), "! ", width)
		lines = append(lines, reason[:min(len(reason), 2)]...)
	}
	for i, problem := range s.problems {
		more := wrapText(problem, "! ", width)
		if len(lines)+len(more) > most {
			return append(lines, "! "+counted(len(s.problems)-i, "more problem is", "more problems are")+" listed by epx status")
		}
		lines = append(lines, more...)
	}
	return lines
}

func (s *topState) keys() string {
	switch {
	case s.query.By == client.ActivityBySite:
		return topKeys + "  Enter the site's exits"
	case s.query.Site != s.site:
		return topKeys + "  Esc back"
	}
	return topKeys
}

// visible returns up to room lines of rows, which include the selected row.
func (s *topState) visible(rows [][]string, room int) []topLine {
	var all []topLine
	selected := s.position()
	for i, lines := range rows {
		style := topPlain
		if i == selected {
			style = topSelected
			s.first = min(max(s.first, len(all)+len(lines)-room), len(all))
		}
		all = append(all, topLine{lines[0], style})
		all = append(all, styledLines(lines[1:], topFinding)...)
	}
	s.first = min(s.first, max(0, len(all)-room))
	s.pageRows = max(1, room*len(rows)/len(all))
	return all[s.first:min(len(all), s.first+room)]
}

func styledLines(texts []string, style tcell.Style) []topLine {
	lines := make([]topLine, len(texts))
	for i, text := range texts {
		lines[i] = topLine{text, style}
	}
	return lines
}
