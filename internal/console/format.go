package console

import (
	"fmt"
	"html/template"
	"reflect"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"
)

// maxText bounds text that others wrote, and with it the size of a page.
const maxText = 240

// functions returns what templates can call. None of them returns HTML, so html/template escapes every value.
func functions() template.FuncMap {
	return template.FuncMap{
		"count":   func(n any) string { return count(number(n)) },
		"size":    func(n any) string { return size(number(n)) },
		"percent": func(part, whole any) string { return percent(number(part), number(whole)) },
		"share":   func(part, whole any) int { return int(min(100, 100*number(part)/max(1, number(whole)))) },
		"plural":  func(n any, one, many string) string { return plural(int(number(n)), one, many) },
		"ago":     func(t time.Time) string { return duration.HumanDuration(max(0, time.Since(t))) + " ago" },
		"left":    func(t time.Time) string { return duration.HumanDuration(max(0, time.Until(t))) },
		"span":    duration.HumanDuration,
		"latency": latency,
		"clip":    clip,
		"lower":   strings.ToLower,
		"windows": windows,
		"list":    func(values ...any) []any { return values },
	}
}

// number converts any signed integer.
func number(n any) float64 { return float64(reflect.ValueOf(n).Int()) }

// count writes a number with commas, or with three digits and a suffix from 100,000 on.
func count(n float64) string {
	if n >= 1e5 {
		return scaled(n, "", "k", "M", "G", "T")
	}
	if n >= 1e3 {
		return fmt.Sprintf("%d,%03d", int(n)/1000, int(n)%1000)
	}
	return scaled(n, "")
}

func size(n float64) string { return scaled(n, " B", " kB", " MB", " GB", " TB", " PB") }

func scaled(n float64, units ...string) string {
	for n >= 999.5 && len(units) > 1 {
		n, units = n/1000, units[1:]
	}
	rounded, _ := strconv.ParseFloat(strconv.FormatFloat(n, 'g', 3, 64), 64)
	return strconv.FormatFloat(rounded, 'f', -1, 64) + units[0]
}

func percent(part, whole float64) string {
	switch share := 100 * part / whole; {
	case whole == 0:
		return "–"
	case share > 0 && share < 0.1:
		return "<0.1%"
	default:
		return strings.TrimSuffix(fmt.Sprintf("%.1f", share), ".0") + "%"
	}
}

func plural(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return count(float64(n)) + " " + many
}

func latency(d time.Duration) string {
	switch {
	case d == 0:
		return "–"
	case d < time.Millisecond:
		return "<1 ms"
	}
	return count(float64(d.Milliseconds())) + " ms"
}

func clip(text string) string {
	if len(text) <= maxText {
		return text
	}
	return strings.ToValidUTF8(text[:maxText], "") + "…"
}
