package report

import (
	"regexp"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/attention"
)

// figure matches numbers, times and durations, which change while a problem stays the same.
var figure = regexp.MustCompile(`\d[\w.:]*`)

// about returns the item of a problem whose subject is known.
func about(subject, text string) []attention.Item {
	return []attention.Item{{Subject: subject, Text: text}}
}

// aboutSite is about for a problem with a site.
func aboutSite(host, subject, text string) []attention.Item {
	return []attention.Item{{Subject: subject, Text: text, Host: host}}
}

// itemsOf identifies each problem by its words before the advice. The name before a colon keeps its digits.
func itemsOf(problems []string) (items []attention.Item) {
	for _, text := range problems {
		subject, _, _ := strings.Cut(text, "; ")
		detail := max(strings.Index(subject, ": "), 0)
		items = append(items, about(subject[:detail]+figure.ReplaceAllString(subject[detail:], "…"), text)...)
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
