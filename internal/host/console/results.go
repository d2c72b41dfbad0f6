package console

import (
	"fmt"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// series is one colour of a bar chart.
type series struct {
	badge
	of func(client.Usage) int64
}

// Results charts each request once, by what its client got.
func (t timeline) Results() chart {
	return t.stacked("Requests", []series{
		{resultBadge("ok"), func(u client.Usage) int64 { return u.Results.OK }},
		{
			badge{"Not inspected", "idle"},
			func(u client.Usage) int64 { return max(0, u.Connections-u.Failures-u.Results.Requests()) },
		},
		{resultBadge("rate_limited"), func(u client.Usage) int64 { return u.Results.RateLimited }},
		{badge{"Banned or forbidden", "bad"}, func(u client.Usage) int64 { return u.Results.Banned }},
		{resultBadge("failed"), func(u client.Usage) int64 { return u.Failures }},
	})
}

// Tries charts the site's responses, including those that a retry has hidden from the client.
func (t timeline) Tries() chart {
	return t.stacked("Responses", []series{
		{badge{"Blocked", "bad"}, func(u client.Usage) int64 { return u.Results.BlockedTries }},
		{badge{"Normal", "ok"}, func(u client.Usage) int64 { return max(0, u.Results.Tries-u.Results.BlockedTries) }},
	})
}

// stacked puts the first series at the bottom of each bar, and leaves out those that are empty.
func (t timeline) stacked(what string, all []series) chart {
	all = slices.DeleteFunc(all, func(s series) bool {
		return !slices.ContainsFunc(t.bins, func(u client.Usage) bool { return s.of(u) > 0 })
	})
	sums, tips := make([]float64, len(t.bins)), make([]string, len(t.bins))
	for i, u := range t.bins {
		var parts []string
		for _, s := range all {
			sums[i] += float64(s.of(u))
			parts = append(parts, fmt.Sprintf("%s %s", s.Label, count(float64(s.of(u)))))
		}
		tips[i] = strings.Join(parts, ", ")
	}

	top := roundUp(sums, 4)
	c := t.frame(t.per(what), top, tips)
	floors := make([]float64, len(t.bins))
	for _, s := range all {
		c.Legend = append(c.Legend, s.badge)
		for i, u := range t.bins {
			if height := 100 * float64(s.of(u)) / top; height > 0 {
				floors[i] += height
				c.Bins[i].Bars = append(c.Bins[i].Bars, bar{s.Tone, coordinate(100 - floors[i]), coordinate(height)})
			}
		}
	}
	return c
}
