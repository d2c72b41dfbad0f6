package site

import (
	"bytes"
	"slices"
	"strings"

	"golang.org/x/net/html"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// IsHTML reports whether the response's Content-Type is HTML or XHTML.
func IsHTML(response *message.Head) bool {
	mediaType, _, _ := strings.Cut(valueOf(response, "Content-Type"), ";")
	return containsFold(mediaType, "text/html") || containsFold(mediaType, "application/xhtml+xml")
}

// mark is a text in a specific place of an HTML page, such as its title. The place distinguishes a
// block page from an article that quotes the text.
type mark struct {
	place place
	text  string
}

type place uint8

const (
	// For this part of a page and the next two, a mark matches only if a value equals its text.
	pageTitle place = iota
	elementName
	elementID
	// For this part of a page and the following ones, a mark matches if a value contains its text.
	resourceURL
	formAction
	refreshTarget
	scriptText
	visibleText
)

// markup holds the texts of a parsed HTML page, grouped by the place in which they appear.
type markup struct {
	size   int
	values [visibleText + 1][]string
}

func (m *markup) hasAll(marks []mark) bool {
	return !slices.ContainsFunc(marks, m.lacks)
}

func (m *markup) lacks(wanted mark) bool {
	values := m.values[wanted.place]
	if wanted.place <= elementID {
		return !slices.Contains(values, wanted.text)
	}
	return !slices.ContainsFunc(values, func(value string) bool { return strings.Contains(value, wanted.text) })
}

// parseMarkup extracts the texts of an HTML page, and accepts any bytes. It leaves out comments and
// code blocks, in which some authors do not escape their examples.
func parseMarkup(page []byte) *markup {
	m := &markup{size: len(page)}
	tokens := html.NewTokenizer(bytes.NewReader(page))
	parent, codeDepth := "", 0
	for tokens.Next() != html.ErrorToken {
		token := tokens.Token()
		isCode := token.Data == "pre" || token.Data == "code"
		switch {
		case isCode && token.Type == html.StartTagToken:
			codeDepth++
		case isCode && token.Type == html.EndTagToken:
			codeDepth = max(codeDepth-1, 0)
		case codeDepth > 0:
		case token.Type == html.StartTagToken, token.Type == html.SelfClosingTagToken:
			parent = token.Data
			m.addElement(token)
		case token.Type == html.EndTagToken:
			parent = ""
		case token.Type == html.TextToken:
			m.addText(parent, token.Data)
		}
	}
	return m
}

func (m *markup) addElement(tag html.Token) {
	m.add(elementName, tag.Data)
	m.add(elementID, attribute(tag, "id"))
	switch tag.Data {
	case "script", "iframe":
		m.add(resourceURL, attribute(tag, "src"))
	case "link":
		m.add(resourceURL, attribute(tag, "href"))
	case "form":
		m.add(formAction, attribute(tag, "action"))
	case "meta":
		if strings.EqualFold(attribute(tag, "http-equiv"), "refresh") {
			m.add(refreshTarget, attribute(tag, "content"))
		}
	}
}

func (m *markup) addText(parent, text string) {
	switch {
	case parent == "title" && len(m.values[pageTitle]) == 0: // later titles belong to SVG images
		m.add(pageTitle, text)
	case parent == "script":
		m.add(scriptText, text)
	default:
		m.add(visibleText, text)
	}
}

func (m *markup) add(p place, value string) {
	if value = strings.TrimSpace(value); value != "" {
		m.values[p] = append(m.values[p], value)
	}
}

func attribute(tag html.Token, name string) string {
	for _, a := range tag.Attr {
		if a.Key == name {
			return a.Val
		}
	}
	return ""
}
