package top

import (
	"fmt"
	"slices"
	"time"

	"github.com/gdamore/tcell/v2"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	// staleAfter is the age from which a sample is shown with its age although no request has failed.
	staleAfter = 3 * time.Second
	keyHelp    = "q quit  s sites  e exits  p principals  Up/Down scroll"
)

// viewState is what the live view shows. It does no I/O.
type viewState struct {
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

	// selected is the key of the selected row. Until a key moves it, it is empty, and the first row
	// is selected.
	selected string
	// first is the first visible line of the table, and pageRows is how many rows were visible.
	first, pageRows int
}

type takenSample struct {
	client.Activity
	at time.Time
}

// screenLine is one line of the screen.
type screenLine struct {
	text  string
	style tcell.Style
}

// tcell leaves out the colours if NO_COLOR is set.
var (
	stylePlain    = tcell.StyleDefault
	styleHeading  = stylePlain.Bold(true)
	styleSelected = stylePlain.Reverse(true)
	styleFinding  = stylePlain.Foreground(tcell.ColorTeal)
	styleAlarm    = stylePlain.Foreground(tcell.ColorMaroon).Bold(true)
)

func newViewState(q client.ActivityQuery, first client.Activity, shorten func(string) string) *viewState {
	q.Limit = liveRows
	return &viewState{
		query:   q,
		site:    q.Site,
		shorten: shorten,
		samples: map[client.ActivityQuery]takenSample{q: {first, time.Now()}},
	}
}

// press applies a key, and reports whether it ends the program.
func (s *viewState) press(key *tcell.EventKey) (quit bool) {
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
		if host, err := cmdline.CanonicalTarget(rows[s.position()].Key); err == nil {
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

func (s *viewState) show(by client.ActivityBy, site string) {
	s.selected = ""
	if s.query.Site != s.site {
		delete(s.samples, s.query)
		s.selected = s.query.Site
	}
	s.query.By = by
	s.query.Site = site
}

// position returns the index of the selected row.
func (s *viewState) position() int {
	return max(0,
		slices.IndexFunc(s.samples[s.query].Rows, func(r client.ActivityRow) bool { return r.Key == s.selected }))
}

func (s *viewState) move(by int) {
	if rows := s.samples[s.query].Rows; len(rows) > 0 {
		s.selected = rows[min(max(s.position()+by, 0), len(rows)-1)].Key
	}
}

// screen returns the lines of a screen of that size, and scrolls to the selected row.
func (s *viewState) screen(width, height int, now time.Time) []screenLine {
	sample, sampled := s.samples[s.query]
	t := table{s.query, &sample.Activity, s.shorten}
	summary := "Waiting for the operator."
	if sampled {
		summary = t.summary()
	}

	lines := styledLines(wrapText(summary, "", width), styleHeading)
	lines = append(lines, styledLines(wrapText(s.budgets, "", width), stylePlain)...)
	lines = append(lines, styledLines(s.alarms(width, height/3, now), styleAlarm)...)
	footer := styledLines(wrapText(t.legend(), "", width), stylePlain)
	footer = append(footer, screenLine{s.keys(), styleHeading})
	if len(sample.Rows) > 0 {
		header, rows := t.lines(width)
		lines = append(lines, screenLine{}, screenLine{header, styleHeading})
		lines = append(lines, s.visible(rows, max(1, height-len(lines)-len(footer)))...)
	}
	return slices.Concat(lines, make([]screenLine, max(0, height-len(lines)-len(footer))), footer)
}

// alarms returns the lines about an outage and about the problems, of which there are at most about
// most.
func (s *viewState) alarms(width, most int, now time.Time) (lines []string) {
	sample, sampled := s.samples[s.query]
	if age := now.Sub(sample.at); sampled && (s.failure != nil || age > staleAfter) {
		lines = wrapText(fmt.Sprintf("This sample is %s old; waiting for the operator.", age.Round(time.Second)),
			"! ", width)
	}

	if s.failure != nil {
		reason := wrapText(s.failure.Error(), "! ", width)
		lines = append(lines, reason[:min(len(reason), 2)]...)
	}

	for i, problem := range s.problems {
		more := wrapText(problem, "! ", width)
		if len(lines)+len(more) > most {
			return append(lines,
				"! "+output.Counted(len(s.problems)-i, "more problem is", "more problems are")+" listed by epx status")
		}
		lines = append(lines, more...)
	}
	return lines
}

func (s *viewState) keys() string {
	switch {
	case s.query.By == client.ActivityBySite:
		return keyHelp + "  Enter the site's exits"
	case s.query.Site != s.site:
		return keyHelp + "  Esc back"
	}
	return keyHelp
}

// visible returns up to room lines of rows, which include the selected row.
func (s *viewState) visible(rows [][]string, room int) []screenLine {
	var all []screenLine
	selected := s.position()
	for i, lines := range rows {
		style := stylePlain
		if i == selected {
			style = styleSelected
			s.first = min(max(s.first, len(all)+len(lines)-room), len(all))
		}
		all = append(all, screenLine{lines[0], style})
		all = append(all, styledLines(lines[1:], styleFinding)...)
	}

	s.first = min(s.first, max(0, len(all)-room))
	s.pageRows = max(1, room*len(rows)/len(all))
	return all[s.first:min(len(all), s.first+room)]
}

func styledLines(texts []string, style tcell.Style) []screenLine {
	lines := make([]screenLine, len(texts))
	for i, text := range texts {
		lines[i] = screenLine{text, style}
	}
	return lines
}
