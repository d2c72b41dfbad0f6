package diagnosis

import (
	"fmt"
	"math"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// Share writes a share from 0 to 1 as a percentage. It shows 0% and 100% only for none and all.
func Share(share float64) string {
	switch {
	case share > 0 && share < 0.01:
		return "<1%"
	case share > 0.99 && share < 1:
		return "99%"
	}
	return fmt.Sprintf("%.0f%%", math.Round(share*100))
}

// GroupName splits namespace/kind/name. shorten is as in Describe.
func GroupName(group string, shorten func(string) string) (kind, name string) {
	parts := strings.SplitN(group, "/", 3)
	if len(parts) < 3 {
		return "group", group
	}
	return parts[1], shorten(parts[0] + "/" + parts[2])
}

// GroupInWords returns a phrase such as "the pool own". Users know a group of the kind source as a list.
func GroupInWords(kind, name string) string {
	if kind == "source" {
		kind = "list"
	}
	if name == kind { // This is the name of the list of --proxies.
		return "the " + kind
	}
	return "the " + kind + " " + name
}

// groupNames names the first of count groups, and counts the others.
func (d describer) groupNames(first string, count int) string {
	words := GroupInWords(GroupName(first, d.shorten))
	if count > 1 {
		return words + " and " + counted(count-1, "other", "others")
	}
	return words
}

// note puts a sign or the name of a rule into parentheses.
func note(sign string) string {
	switch {
	case sign == "":
		return ""
	case site.IsOwnRule(sign):
		return " (" + sign + " of its Site)"
	}
	return " (" + sign + ")"
}

// SectionName returns the words for the section of a finding or a rate.
func SectionName(section string) string {
	if section == "/" {
		return "this host alone"
	}
	return section
}

func forSection(section string) string {
	if section == "" {
		return ""
	}
	return " for " + SectionName(section)
}

func span(seconds float64) string {
	const minute, hour = 60, 3600
	switch {
	case seconds < 2*minute:
		return fmt.Sprintf("%.0f s", max(seconds, 1))
	case seconds < 2*hour:
		return fmt.Sprintf("%.0f min", seconds/minute)
	}
	return fmt.Sprintf("%.0f h", seconds/hour)
}

func counted[N int | int64](n N, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}
