package console

import (
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/attention"
)

// attentionPause is the least time between two readings of the items, each of which takes a dozen
// requests.
const attentionPause = 2 * time.Second

// attentionRow is an item as the overview shows it.
type attentionRow struct {
	finding
	// ID stays while the text changes. Link is empty if no page says more.
	ID, Link string
}

// attentionList is what needs attention, with the minor items last.
type attentionList struct {
	Rows []attentionRow
	// Known is false until there is a reading, so that an empty list does not look like good news.
	Known bool
}

// readAttention keeps the last items while they cannot be read, because none is known to have ended.
func readAttention(v *view) attentionList {
	got := peek(v, v.c.feeds.attention)
	items := got.value
	if got.err != nil {
		items = slices.Concat([]attention.Item{attention.Unreadable(got.err)}, items)
	}

	var urgent, minor []attentionRow
	for _, item := range items {
		row := attentionRow{ID: item.Subject, Link: v.linkTo(item.About)}
		row.What, row.Cause = headline(item.Text)
		if item.Minor {
			row.Tone = "warn"
			minor = append(minor, row)
		} else {
			row.Tone = "bad"
			urgent = append(urgent, row)
		}
	}
	return attentionList{Rows: append(urgent, minor...), Known: got.err != nil || !got.at.IsZero()}
}

// headline splits the text of an item after its first clause.
func headline(text string) (first, rest string) {
	end := len(text)
	for _, separator := range []string{": ", "; "} {
		if i := strings.Index(text[:end], separator); i >= 0 {
			end = i
			rest = text[i+len(separator):]
		}
	}
	return text[:end], rest
}

// linkTo returns the page that shows an object, or "" if there is none.
func (v *view) linkTo(o attention.Object) string {
	switch {
	case o.Kind == attention.Site && isHost(o.Name):
		return v.To("/sites/" + o.Name)
	case o.Kind == attention.Site:
		return v.To("/sites")
	case o.Kind == attention.Proxy && o.Name != "":
		return v.To("/proxies/" + o.Name)
	case o.Kind == attention.Proxy:
		return v.To("/proxies", "sort", "-state") // The available proxies come last.
	case o.Kind == attention.Pool:
		return v.To("/pools", "pool", o.Name)
	case o.Kind == attention.Provider:
		return v.To("/providers", "provider", o.Name)
	case o.Kind == attention.Budget:
		return v.To("/costs")
	}
	return ""
}
