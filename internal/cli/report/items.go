package report

import (
	"regexp"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/attention"
)

// figure matches numbers, times and durations, which change while a problem stays the same.
var figure = regexp.MustCompile(`\d[\w.:]*`)

// about returns the item of a problem whose subject is known.
func about(subject, text string) attention.Item {
	return attention.Item{Subject: subject, Text: text}
}

// aboutObject is about for a problem with an object, whose name is as in attention.Object.
func aboutObject(kind attention.Kind, name, subject, text string) attention.Item {
	return attention.Item{Subject: subject, Text: text, About: attention.Object{Kind: kind, Name: name}}
}

// minor marks an item as one that stops no crawl.
func minor(item attention.Item) attention.Item {
	item.Minor = true
	return item
}

// subjectOf identifies a problem by its words before the advice. The name before a colon keeps its
// digits.
func subjectOf(text string) string {
	subject, _, _ := strings.Cut(text, "; ")
	detail := max(strings.Index(subject, ": "), 0)
	return subject[:detail] + figure.ReplaceAllString(subject[detail:], "…")
}

func itemsOf(problems []string) (items []attention.Item) {
	for _, text := range problems {
		items = append(items, about(subjectOf(text), text))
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
