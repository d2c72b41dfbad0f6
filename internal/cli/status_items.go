package cli

import (
	"regexp"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/attention"
)

// figure matches numbers, times and durations, which change while a problem stays the same.
var figure = regexp.MustCompile(`\d[\w.:]*`)

// about returns the item of a problem whose subject is known.
func about(subject, text string) []attention.Item {
	return []attention.Item{{Subject: subject, Text: text}}
}

// itemsOf identifies each problem by its words. The name before a colon keeps its digits.
func itemsOf(problems []string) (items []attention.Item) {
	for _, text := range problems {
		name, detail, _ := strings.Cut(text, ": ")
		if detail == "" {
			name, detail = "", name
		}
		items = append(items, about(name+figure.ReplaceAllString(detail, ""), text)...)
	}
	return items
}

func textsOf(items []attention.Item) []string {
	texts := []string{} // It is [] in JSON.
	for _, item := range items {
		texts = append(texts, item.Text)
	}
	return texts
}
