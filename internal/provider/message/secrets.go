package message

import (
	"encoding/base64"
	"encoding/json"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	// leastSecret is the minimum length in bytes of a secret that is hidden. Shorter strings occur
	// by chance in too many texts.
	leastSecret = 4
	// leastRun is how many consecutive bytes of a secret document a text must contain to count as
	// quoting the document.
	leastRun = 16
)

// Secrets removes known secrets from messages, because a backend may quote the values that it was
// sent. The zero value and nil hide nothing.
type Secrets struct {
	words     []string
	documents []string
}

// NewSecrets returns a Secrets for the given words, such as passwords, and documents, such as
// cloud-init. It hides every occurrence of a word of at least 4 bytes, and every excerpt of at least 16
// bytes from a document. It also recognizes their JSON-escaped, base64 and URL-escaped forms.
func NewSecrets(words, documents []string) *Secrets {
	s := &Secrets{}
	for _, w := range words {
		for _, form := range forms(w) {
			if len(form) >= leastSecret {
				s.words = append(s.words, form)
			}
		}
	}

	for _, d := range documents {
		for _, form := range forms(d) {
			if len(form) >= leastRun {
				s.documents = append(s.documents, form)
			}
		}
	}
	return s
}

// forms returns s and its distinct encodings: JSON-escaped, base64 and URL-escaped.
func forms(s string) []string {
	if s == "" {
		return nil
	}

	out := []string{s}
	add := func(form string) {
		if slices.Contains(out, form) {
			return
		}
		out = append(out, form)
	}
	if quoted, err := json.Marshal(s); err == nil {
		add(strings.Trim(string(quoted), `"`))
	}

	add(strings.TrimRight(base64.StdEncoding.EncodeToString([]byte(s)), "="))
	add(strings.TrimRight(base64.URLEncoding.EncodeToString([]byte(s)), "="))
	add(url.QueryEscape(s))
	return out
}

// Hide returns text without the secrets. Its running time grows with the lengths of both the text
// and the secrets, so use it only for short texts.
func (s *Secrets) Hide(text string) string {
	if s == nil || text == "" {
		return text
	}

	for _, w := range s.words {
		text = strings.ReplaceAll(text, w, elided)
		text = withoutBeginning(text, w)
	}

	for _, d := range s.documents {
		text = withoutRuns(text, d)
	}
	return text
}

// withoutBeginning handles a text that was truncated in the middle of the secret word: it removes
// the partial word from the end.
func withoutBeginning(text, word string) string {
	body := strings.TrimSuffix(text, elided)
	for n := min(len(word)-1, len(body)); n >= leastSecret; n-- {
		if strings.HasSuffix(body, word[:n]) {
			return body[:len(body)-n] + elided
		}
	}
	return text
}

// withoutRuns replaces every part of text that also occurs in document and has at least leastRun bytes.
func withoutRuns(text, document string) string {
	if len(text) < leastRun {
		return text
	}

	var out strings.Builder
	for i := 0; i < len(text); {
		if i+leastRun > len(text) || !strings.Contains(document, text[i:i+leastRun]) {
			_, n := utf8.DecodeRuneInString(text[i:])
			out.WriteString(text[i : i+n])
			i += n
			continue
		}

		end := i + leastRun
		for end < len(text) && strings.Contains(document, text[i:end+1]) {
			end++
		}

		for end < len(text) && !utf8.RuneStart(text[end]) {
			end++
		}
		out.WriteString(elided)
		i = end
	}
	return out.String()
}
