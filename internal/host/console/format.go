package console

import (
	"cmp"
	"fmt"
	"html/template"
	"reflect"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// maxText bounds text that others wrote, and with it the size of a page.
const maxText = 240

// maxLongText is maxText for the few texts that end with a remedy.
const maxLongText = 1000

// functions returns what templates can call. None of them returns HTML, so html/template escapes
// every value.
func functions() template.FuncMap {
	return template.FuncMap{
		"count":     func(n any) string { return count(number(n)) },
		"size":      func(n any) string { return size(number(n)) },
		"percent":   func(part, whole any) string { return percent(number(part), number(whole)) },
		"share":     func(part, whole any) int { return int(min(100, 100*number(part)/max(1, number(whole)))) },
		"plural":    func(n any, one, many string) string { return plural(int(number(n)), one, many) },
		"ago":       func(t time.Time) string { return duration.HumanDuration(max(0, time.Since(t))) + " ago" },
		"left":      left,
		"span":      duration.HumanDuration,
		"perSecond": diagnosis.PerSecond,
		"latency":   latency,
		"millis":    func(n any) string { return latency(max(1, time.Duration(number(n))*time.Millisecond)) },
		"decimal":   count,
		"section":   diagnosis.SectionName,
		"delay":     diagnosis.CrawlDelay,
		"cost":      cost,
		"price":     price,
		"responded": diagnosis.Responded,
		"isFlag":    isFlag,
		"tries": func(r client.UsageResults, failures int64) string {
			return fmt.Sprintf("%.2f", float64(r.Tries)/float64(max(1, diagnosis.Responded(r, failures))))
		},
		"blockedShare": func(a *client.InspectedActivity) string {
			return percent(a.BannedShare+a.RateLimitedShare, 1)
		},
		"fetchMillis": func(r client.RecentRequest) int64 { return r.DurationMillis - r.WaitMillis },
		"result":      resultBadge,
		"ending":      endingBadge,
		"cause":       causeOf,
		"error":       errorInWords,
		"tryKind":     diagnosis.TryKind,
		"verdict":     verdictInWords,
		"isHost":      isHost,
		"nameOf":      withoutNamespace,
		"prohibition": prohibition,
		"clip":        clip,
		"clipLong":    func(text string) string { return clipTo(text, maxLongText) },
		"words":       func(name string) string { return strings.ReplaceAll(name, "_", " ") },
		"failures":    diagnosis.ProxyFailures,
		"trait":       diagnosis.ProxyTrait,
		"lower":       strings.ToLower,
		"windows":     windows,
		"list":        func(values ...any) []any { return values },
	}
}

func withoutNamespace(key string) string { return key[strings.Index(key, "/")+1:] }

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

func left(until time.Time) string { return duration.HumanDuration(max(0, time.Until(until))) }

// cost has four decimals, as in epx usage, and never shows a cost as free.
func cost(a money.Amount) string {
	const step = money.Unit / 10_000
	switch steps := a.Plus(step/2) / step; {
	case a == 0:
		return "0"
	case steps == 0:
		return "<0.0001"
	default:
		return fmt.Sprintf("%d.%04d", steps/10_000, steps%10_000)
	}
}

func price(p client.Price) string {
	var parts []string
	if p.PerGB != "" {
		parts = append(parts, p.PerGB+" per GB")
	}
	if p.PerRequest != "" {
		parts = append(parts, p.PerRequest+" per request")
	}
	if p.PerHour != "" {
		parts = append(parts, p.PerHour+" per hour")
	}
	return cmp.Or(strings.Join(parts, ", "), "–")
}

func clip(text string) string { return clipTo(text, maxText) }

func clipTo(text string, most int) string {
	if len(text) <= most {
		return text
	}
	return strings.ToValidUTF8(text[:most], "") + "…"
}

// isFlag reports whether epx run has made the Site or the Budget with that name from a flag.
func isFlag(name string) bool { return name == diagnosis.SiteOfRateFlags || name == budget.RunName }
