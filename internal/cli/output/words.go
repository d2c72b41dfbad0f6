package output

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"
)

// Pairs returns the entries of m in the form a=1,b=2, sorted by key.
func Pairs[V ~string](m map[string]V) string {
	var out []string
	for _, key := range slices.Sorted(maps.Keys(m)) {
		out = append(out, key+"="+string(m[key]))
	}
	return strings.Join(out, ",")
}

// Either joins words in the form "a, b or c".
func Either(words []string) string {
	if len(words) < 2 {
		return strings.Join(words, "")
	}
	return strings.Join(words[:len(words)-1], ", ") + " or " + words[len(words)-1]
}

// Counted returns n followed by the singular or the plural.
func Counted(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}

// Volume returns a number of bytes with the decimal suffixes of a Budget's limit, as in 1.5G.
func Volume(bytes int64) string {
	value, suffix := float64(bytes), ""
	for _, next := range []string{"k", "M", "G", "T"} {
		if value >= 1000 {
			value /= 1000
			suffix = next
		}
	}
	return strings.TrimSuffix(fmt.Sprintf("%.1f", value), ".0") + suffix
}

// Remaining returns roughly how much time is left, as in 5m.
func Remaining(until time.Time) string { return duration.HumanDuration(max(0, time.Until(until))) }
