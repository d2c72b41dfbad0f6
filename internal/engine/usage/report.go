package usage

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// ErrNotLoaded says that the stored usage has not been read yet, so a report would be incomplete.
var ErrNotLoaded = errors.New("the stored usage has not been loaded")

// Query asks an Archive for a Report.
type Query struct {
	// By is BySite, ByGroup, ByPrincipal, ByDay or ByHour.
	By By
	// Principal selects the usage of one principal, or of all principals if it is empty.
	Principal string
	// Site selects the usage of one site, or of all sites if it is empty.
	Site string
	// Since is the start of the time range, or zero for no lower bound.
	Since time.Time
	// Until is the end of the time range, or zero for no upper bound.
	Until time.Time
}

// Report has the usage from Since to Until. That is the range of the query, widened to the hours
// and days in which usage is kept, and limited to the days that are kept.
type Report struct {
	Since time.Time
	Until time.Time
	// Sums holds the totals by key. It has the same limit on its keys as a single hour of the
	// Archive. Beyond that limit, the smallest totals count as gatewayapi.Other.
	Sums map[string]*Figures
}

// Report adds up the usage that q selects. It takes time in proportion to the number of series in
// the range, but does not block other calls meanwhile. Its only error is ErrNotLoaded.
func (a *Archive) Report(q Query) (Report, error) {
	s, err := a.selected(q)
	if err != nil {
		return Report{}, err
	}

	// Most of the time goes into decompression, so two goroutines each take half of the blocks.
	order := slices.SortedFunc(maps.Keys(s.blocks), func(a, b period) int { return cmp.Compare(a.start, b.start) })
	var sum, older sheet
	var wg sync.WaitGroup
	wg.Go(func() { s.addBlocks(&older, order[:len(order)/2], &q) })
	s.addBlocks(&sum, order[len(order)/2:], &q)
	wg.Wait()
	sum.addLines(older.lines())
	sum.addLines(q.selectLines(s.current, s.currentStart))

	r := Report{Since: s.since, Until: s.until, Sums: map[string]*Figures{}}
	for _, l := range sum.lines() {
		if q.By == ByPrincipal {
			l.key = l.principal
		}
		if r.Sums[l.key] == nil {
			r.Sums[l.key] = &Figures{}
		}
		r.Sums[l.key].Add(&l.Figures)
	}
	return r, nil
}

// selection holds the usage that a query has to add up: the compressed blocks of hours and days,
// and the series of the current hour.
type selection struct {
	since        time.Time
	until        time.Time
	blocks       map[period][]byte
	current      []line
	currentStart time.Time
}

func (s *selection) addBlocks(to *sheet, periods []period, q *Query) {
	var u unpacker
	for _, p := range periods {
		lines, _ := u.unpack(s.blocks[p]) // Loaded has already checked the blocks from the store
		to.addLines(q.selectLines(lines, time.Unix(p.start, 0)))
	}
}

// selectLines takes the usage series (lines) of the hour or day that begins at start, keeps those
// that q selects, and gives them the keys by which q groups. It changes lines in place.
func (q *Query) selectLines(lines []line, start time.Time) []line {
	if q.Principal != "" {
		lines = slices.DeleteFunc(lines, func(l line) bool { return l.principal != q.Principal })
	}
	switch {
	case q.Site == "":
	case q.By == ByGroup:
		prefix := q.Site + " "
		lines = slices.DeleteFunc(lines, func(l line) bool { return !strings.HasPrefix(l.key, prefix) })
		for i := range lines {
			lines[i].key = lines[i].key[len(prefix):]
		}
	default:
		lines = slices.DeleteFunc(lines, func(l line) bool { return l.key != q.Site })
	}

	if q.By == ByDay || q.By == ByHour {
		key := start.UTC().Format(time.DateOnly)
		if q.By == ByHour {
			key = start.UTC().Format(time.RFC3339)
		}
		for i := range lines {
			lines[i].principal = "" // so that many principals cannot exhaust the limit on series
			lines[i].key = key
		}
	}
	return lines
}

func (a *Archive) selected(q Query) (selection, error) {
	a.mu.Lock()
	defer a.mu.Unlock()

	if !a.saving.loaded {
		return selection{}, ErrNotLoaded
	}

	now := later(a.clock.Now(), a.current.start)
	a.updateLocked(now)
	by := ByGroup // the series by group and by site have the same totals, and groups are usually fewer
	switch {
	case q.Site != "" && q.By == ByGroup:
		by = byPair
	case q.Site != "", q.By == BySite:
		by = BySite
	}
	if q.By == ByHour {
		q.Since = later(q.Since, a.firstHourLocked())
	}

	s := selection{blocks: map[period][]byte{}, currentStart: a.current.start}
	s.since, s.until = a.widenLocked(q.Since, cmp.Or(q.Until, a.current.end()))
	covers := func(start time.Time) bool { return !start.Before(s.since) && start.Before(s.until) }
	for p, block := range a.blocks {
		if p.by == by && covers(time.Unix(p.start, 0)) {
			s.blocks[p] = block
		}
	}

	if covers(a.current.start) {
		s.current = a.current.settled()[by]
	}
	s.since = earlier(s.since, now)
	s.until = earlier(s.until, now)
	return s, nil
}

// widenLocked moves both ends of a time range outwards to the boundaries of the stored hours and
// days. The last daily block ends where the hourly blocks begin.
func (a *Archive) widenLocked(since, until time.Time) (_, _ time.Time) {
	firstHour := a.firstHourLocked()
	since = later(since, a.keptFromLocked(day, keepDays)).Truncate(time.Hour)
	if since.Before(firstHour) {
		since = since.Truncate(day)
	}

	until = until.Add(time.Hour - 1).Truncate(time.Hour)
	if until.Before(firstHour) {
		until = earlier(until.Add(day-1).Truncate(day), firstHour)
	}
	return since, later(since, until)
}
