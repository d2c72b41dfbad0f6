package pushback_test

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/test/limiter"
)

// The table of neighbours crawls each plain story with each form of rejection, on lists of several
// lengths. Cells are neighbours if they have the same story and list. The site then allows them
// the same pages, so a large difference is the gateway's fault.
const (
	// mostFurtherLoss is how many percentage points more of its requests a cell may lose than the
	// neighbour that loses least.
	mostFurtherLoss = 2
	// leastShareOfPages is the part that a cell must get of the pages of the neighbour with the most.
	leastShareOfPages = 0.5
)

// plainStory is what a site does, apart from the form of its rejections.
type plainStory struct {
	name  string
	cause cause
	// The clients stop after the number of pages, or after the time lasts. At the limited sites,
	// there are more pages than ten exits can crawl in that time.
	pages int
	lasts time.Duration
	// newSite returns a site that has had no request yet.
	newSite func() rejector
}

// rejector returns for how long a site rejects requests like v, or 0 to serve v.
type rejector func(v *visit) time.Duration

var plainStories = []plainStory{
	{name: "an outage", cause: anOutage, pages: 1000, lasts: 15 * time.Minute, newSite: func() rejector {
		return closesAfter(100, 7*time.Minute, func(*visit) bool { return true })
	}},
	{name: "a window", cause: aLimit, pages: 4000, lasts: 6 * time.Minute, newSite: func() rejector {
		return perAddress(limiter.FixedWindow(30.0/60, 60, 0))
	}},
	{name: "a block after a limit", cause: aLimit, pages: 20_000, lasts: time.Hour, newSite: func() rejector {
		return perAddress(limiter.WithBlock(limiter.SlidingWindow(30, time.Minute), 6*time.Minute))
	}},
	// The URLs work again after the crawl has ended, so that a Retry-After can be true.
	{name: "bad URLs", cause: aBadURL, pages: 300, lasts: 5 * time.Minute, newSite: func() rejector {
		return closesAfter(0, time.Hour, func(v *visit) bool { return v.page()%10 == 9 })
	}},
	{name: "a ban of one exit", cause: aBan, pages: 1000, lasts: 40 * time.Minute, newSite: func() rejector {
		return closesAfter(20, 30*time.Minute, func(v *visit) bool { return v.address == member(0) })
	}},
}

// closesAfter serves the given number of the affected requests, and then rejects them for the time
// lasts.
func closesAfter(requests int, lasts time.Duration, isAffected func(*visit) bool) rejector {
	var ends time.Time
	return func(v *visit) time.Duration {
		if !isAffected(v) {
			return 0
		}
		if requests--; requests >= 0 {
			return 0
		}

		ends = cmp.Or(ends, v.now.Add(lasts))
		return max(ends.Sub(v.now), 0)
	}
}

func perAddress(l limiter.Limiter) rejector {
	return func(v *visit) time.Duration { return l.Take(v.address, v.busy, v.now) }
}

// cell is one crawl of the table.
type cell struct {
	story     *plainStory
	exits     int
	status    int
	announces string

	// seed and got are set once the cell has been crawled.
	seed int
	got  totals
}

// neighbourCells returns the table, in which neighbours follow each other.
func neighbourCells() (cells []cell) {
	for i := range plainStories {
		for _, exits := range []int{1, 2, 4, 10} {
			for _, announces := range []string{saysNothing, saysTruth} {
				for _, code := range []int{403, 429, 502, 503} {
					cells = append(cells, cell{story: &plainStories[i], exits: exits, status: code, announces: announces})
				}
			}
		}
	}
	return cells
}

func (c cell) String() string {
	name := fmt.Sprintf("%s, list of %d, %d", c.story.name, c.exits, c.status)
	if c.announces == saysTruth {
		name += " with Retry-After"
	}
	return name
}

// crawl runs the cell with eight clients without retries, which take their next page at once.
func (c cell) crawl(t *testing.T, seed int) outcome {
	s := newSetup(seed)
	listOf(s, c.exits)
	s.jitter = 0.2
	s.roundTrip = 20 * time.Millisecond
	s.pages = c.story.pages
	s.crawlTime = c.story.lasts

	timeLeft := c.story.newSite()
	s.model = c.story.cause.explains(func(v *visit) *rejection { return rejectionFor(timeLeft(v), c.status, c.announces) })

	r := crawlWithGateway(t, *s)
	return r.outcome(r.asked, nil)
}

func (c cell) lostPercent() float64 { return 100 * c.got.Lost / (c.got.Lost + c.got.Pages) }

// compareWith returns an error if c is far behind one of its neighbours in the table.
func (c cell) compareWith(table []cell) error {
	leastLost, mostPages := c.lostPercent(), c.got.Pages
	for _, other := range table {
		if other.story == c.story && other.exits == c.exits {
			leastLost = min(leastLost, other.lostPercent())
			mostPages = max(mostPages, other.got.Pages)
		}
	}

	switch {
	case c.lostPercent() > leastLost+mostFurtherLoss:
		return fmt.Errorf("it loses %.1f%% of its requests, and a neighbour %.1f%%", c.lostPercent(), leastLost)
	case c.got.Pages < leastShareOfPages*mostPages:
		return fmt.Errorf("it gets %.0f pages, and a neighbour %.0f", c.got.Pages, mostPages)
	}
	return nil
}

// neighbourExceptions has the cells that may be far behind a neighbour, each with its reason.
var neighbourExceptions = map[string]string{}

// reportNeighbours prints the table. It returns an error for each cell that is far behind a
// neighbour without being among the exceptions.
func reportNeighbours(out io.Writer, table []cell, exceptions map[string]string) (err error) {
	columns := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(columns, "seed\tcell\tpages\tlost\tseconds\trejections\t")
	for _, c := range table {
		remark := ""
		behind, reason := c.compareWith(table), exceptions[c.String()]
		switch {
		case behind != nil && reason != "":
			remark = "an exception: " + reason
		case behind != nil:
			remark = "falls short"
			err = errors.Join(err, fmt.Errorf("%v (SEED=%d): %w", c, c.seed, behind))
		}
		fmt.Fprintf(columns, "%d\t%v\t%.0f\t%.1f%%\t%.0f\t%.0f\t%s\n",
			c.seed, c, c.got.Pages, c.lostPercent(), c.got.Seconds, c.got.Rejections, remark)
	}
	return errors.Join(err, columns.Flush())
}

// The seed modulo the size of the table selects the cell, so any first seed gives the whole table.
func TestWorlds_NeighboursGetAboutTheSamePages(t *testing.T) {
	if *baseProgram != "" {
		t.Skip("the cells are compared with each other, and not with another commit")
	}
	cells := neighbourCells()
	cellOf := func(seed int) cell { return cells[uint(seed)%uint(len(cells))] }
	count := len(cells)
	if *worlds <= 1 {
		count = *worlds
	}

	all := inEveryWorld(t, count, func(t *testing.T, seed int) outcome { return cellOf(seed).crawl(t, seed) })
	var table []cell
	for i, o := range all {
		c := cellOf(*firstSeed + i)
		c.seed = *firstSeed + i
		c.got = o.totals
		table = append(table, c)
	}

	if err := reportNeighbours(os.Stdout, table, neighbourExceptions); err != nil {
		t.Error(err)
	}
}

func TestACellFailsIfItIsFarBehindANeighbour(t *testing.T) {
	const first = "an outage, list of 1, 403"
	for name, c := range map[string]struct {
		got        totals
		exceptions map[string]string
		fails      bool
	}{
		"two points more are lost": {got: totals{Pages: 970, Lost: 30}},
		"more than that":           {got: totals{Pages: 969, Lost: 31}, fails: true},
		"half of the pages":        {got: totals{Pages: 495}},
		"fewer than that":          {got: totals{Pages: 494}, fails: true},
		"an exception":             {got: totals{Pages: 494}, exceptions: map[string]string{first: "a reason"}},
	} {
		// The second cell is a neighbour of the first. The third has a longer list, and so is not a
		// neighbour.
		cells := neighbourCells()
		table := []cell{cells[0], cells[1], cells[slices.IndexFunc(cells, func(c cell) bool { return c.exits == 2 })]}
		table[0].got = c.got
		table[1].got = totals{Pages: 990, Lost: 10}
		table[2].got = totals{Pages: 5000}

		err := reportNeighbours(io.Discard, table, c.exceptions)
		if fails := err != nil && strings.Contains(err.Error(), first); fails != c.fails {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
