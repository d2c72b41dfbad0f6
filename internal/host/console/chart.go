package console

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// minBins is the width of a chart whose data begin within its window. It starts where they do, so
// that a new installation has a chart to look at.
const minBins = 12

// timeline is usage in bins of equal length. The last bin is still filling.
type timeline struct {
	start, now time.Time
	step       time.Duration
	bins       []client.Usage
	Total      client.Usage
}

// newTimeline ends when the history was fetched, so that an outage of the operator does not look
// like an end of traffic.
func newTimeline(history reading[[]client.UsageStep], length, step time.Duration) timeline {
	steps, now := history.value, cmp.Or(history.at, time.Now())
	t := timeline{start: now.Add(-length).Truncate(step), now: now, step: step}
	for latest := now.Add(-minBins * step); len(steps) > 0 &&
		t.start.Before(latest) && !steps[0].Start.Before(t.start.Add(step)); {
		t.start = t.start.Add(step)
	}

	t.bins = make([]client.Usage, now.Sub(t.start)/step+1)
	for _, s := range steps {
		if !s.Start.Before(t.start) {
			// the operator's clock may be ahead
			add(&t.bins[min(int(s.Start.Sub(t.start)/step), len(t.bins)-1)], s.Usage)
			add(&t.Total, s.Usage)
		}
	}
	return t
}

func add(to *client.Usage, u client.Usage) {
	to.Connections += u.Connections
	to.BytesUp += u.BytesUp
	to.BytesDown += u.BytesDown
	to.Failures += u.Failures
	to.Refused += u.Refused
	to.Bans += u.Bans
	to.Results.OK += u.Results.OK
	to.Results.Banned += u.Results.Banned
	to.Results.RateLimited += u.Results.RateLimited
	to.Results.Tries += u.Results.Tries
	to.Results.BlockedTries += u.Results.BlockedTries
}

// chart is drawn in a box of 100 by 100, which the browser stretches. Its labels are HTML, so they
// keep their size.
type chart struct {
	Label string
	// YLabels go from the top down.
	YLabels, XLabels []string
	// Line and FailureLine are points of a polyline. A chart without them has bars.
	Line, FailureLine string
	Bins              []bin
	// Legend is set if the bars have several colours.
	Legend []badge
}

type bin struct {
	X, Width, BarX, BarWidth, Tip string
	Bars                          []bar
}

// bar has the tone of its chart unless it has its own.
type bar struct{ Tone, Y, Height string }

// Traffic charts requests and failures per second.
func (t timeline) Traffic() chart {
	var requests, failures []float64
	var tips []string
	for i, u := range t.bins {
		// A bin that has only just begun would show a dip that never happened.
		if elapsed := min(t.step, t.now.Sub(t.start)-time.Duration(i)*t.step).Seconds(); elapsed >= 10 {
			requests = append(requests, float64(u.Connections)/elapsed)
			failures = append(failures, float64(u.Failures)/elapsed)
			tips = append(tips, trafficTip(u))
		}
	}

	top := roundUp(requests, 0.1)
	c := t.frame("Requests per second", top, tips)
	points := func(values []float64) string {
		var b strings.Builder
		for i, value := range values {
			fmt.Fprintf(&b, "%.1f,%.1f ", 100*float64(i)/float64(len(values)-1), 100-100*value/top)
		}
		return b.String()
	}
	if c.Line = points(requests); t.Total.Failures > 0 {
		c.FailureLine = points(failures)
	}
	return c
}

// Requests charts the requests of each bin. It suits bins that are too few for a line.
func (t timeline) Requests() chart {
	values, tips := make([]float64, len(t.bins)), make([]string, len(t.bins))
	for i, u := range t.bins {
		values[i], tips[i] = float64(u.Connections), trafficTip(u)
	}

	top := roundUp(values, 4)
	c := t.frame(t.per("Requests"), top, tips)
	for i, value := range values {
		if value > 0 {
			c.Bins[i].Bars = []bar{{Y: coordinate(100 - 100*value/top), Height: coordinate(100 * value / top)}}
		}
	}
	return c
}

// per completes the label of a bar chart.
func (t timeline) per(what string) string {
	return what + " per " + map[time.Duration]string{
		10 * time.Second: "10 seconds", 30 * time.Second: "30 seconds",
		time.Minute: "minute", 5 * time.Minute: "5 minutes", time.Hour: "hour",
	}[t.step]
}

func trafficTip(u client.Usage) string {
	return fmt.Sprintf("%s, %s failed, %s",
		plural(int(u.Connections), "request", "requests"),
		count(float64(u.Failures)), size(float64(u.BytesUp+u.BytesDown)))
}

// frame returns a chart with its axes and one bin for each tip.
func (t timeline) frame(label string, top float64, tips []string) chart {
	c := chart{Label: label, YLabels: []string{count(top), count(top / 2), "0"}}
	layout, whole := "15:04", t.now.Sub(t.start)
	if t.step < time.Minute {
		layout = time.TimeOnly
	}

	for i := range 4 {
		c.XLabels = append(c.XLabels,
			t.start.Add(whole/3*time.Duration(i)).Truncate(min(t.step, time.Minute)).Format(layout))
	}

	width := 100 / float64(len(tips))
	for i, tip := range tips {
		x := float64(i) * width
		c.Bins = append(c.Bins, bin{
			X: coordinate(x), Width: coordinate(width),
			BarX: coordinate(x + 0.18*width), BarWidth: coordinate(0.64 * width),
			Tip: t.start.Add(time.Duration(i)*t.step).Format(layout) + ": " + tip,
		})
	}
	return c
}

func coordinate(n float64) string { return fmt.Sprintf("%.2f", n) }

// roundUp returns a round number that is no less than any of values or than least, and whose half
// is round too.
func roundUp(values []float64, least float64) float64 {
	for _, value := range values {
		least = max(least, value)
	}
	unit := 2 * math.Pow(10, math.Floor(math.Log10(least/2)))
	return math.Ceil(least/unit) * unit
}
