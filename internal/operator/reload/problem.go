package reload

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
)

const (
	// maxProblem is the largest length, in bytes, of the message that Reloader.Problem returns.
	maxProblem = 512
	elided     = "…"
)

// Problem says why the named provider's current configuration in the file is not active, or returns
// "" if it is active. The text is deterministic, free of secrets, valid UTF-8 and at most 512 bytes
// long. It begins with a reason and a colon. The reason is "InvalidConfiguration" or "Unreadable"
// if the problem affects all providers, and a value of registry.Why if it affects only this
// provider. Problem does not block.
func (r *Reloader) Problem(entry string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.problem != "" {
		return r.problem
	}
	return r.refused[entry]
}

// Skipped returns the types of the providers that were skipped at the start and have been neither
// activated nor removed since, by name. It does not block.
func (r *Reloader) Skipped() map[string]string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.skipped)
}

// set replaces the recorded problems. It returns the providers that have a new or changed problem,
// and whether anything has changed at all.
func (r *Reloader) set(problem string, refused map[string]string) (news []string, differs bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, name := range slices.Sorted(maps.Keys(refused)) {
		if r.refused[name] != refused[name] {
			news = append(news, name)
		}
	}

	differs = len(news) > 0 || len(refused) != len(r.refused) || problem != r.problem
	r.problem, r.refused = problem, refused
	if problem == "" {
		maps.DeleteFunc(r.skipped, func(name, _ string) bool { return refused[name] == "" })
	}
	return news, differs
}

// problemOf returns the message for a providers file that cannot be used. result is Unreadable or
// Invalid.
func problemOf(result string, err error) string {
	if result == Unreadable {
		return bounded("Unreadable: the providers file cannot be read: " + message.Clean(err.Error()))
	}
	var said []string
	for line := range strings.Lines(err.Error()) { // Each line describes one problem.
		said = append(said, withoutSecrets(message.Clean(line)))
	}
	return bounded("InvalidConfiguration: the providers file is invalid: " + strings.Join(said, "; "))
}

func refusalText(one registry.Refusal) string {
	return bounded(string(one.Why) + ": " + withoutSecrets(one.Text))
}

// These patterns match secrets that a user may have pasted into the providers file where the name
// of another file belongs. Such a secret is meant only for readers of the file, and the problem
// messages have a wider audience.
var (
	pem     = regexp.MustCompile(`-----BEGIN [^-]*-----[\s\S]*`)
	opaque  = regexp.MustCompile(`[A-Za-z0-9+/=_.~-]{32,}`)
	letters = []*regexp.Regexp{regexp.MustCompile(`[a-z]`), regexp.MustCompile(`[A-Z]`), regexp.MustCompile(`[0-9]`)}
)

// withoutSecrets hides PEM keys and words that look like tokens, which are long and contain
// lower-case letters, upper-case letters and digits.
func withoutSecrets(s string) string {
	s = pem.ReplaceAllString(s, elided)
	return opaque.ReplaceAllStringFunc(s, func(word string) string {
		for part := range strings.FieldsFuncSeq(word, func(c rune) bool { return c == '/' || c == '.' }) {
			if len(part) >= 20 && mixesCasesAndDigits(part) {
				return elided
			}
		}
		return word
	})
}

func mixesCasesAndDigits(s string) bool {
	for _, l := range letters {
		if !l.MatchString(s) {
			return false
		}
	}
	return true
}

func bounded(s string) string {
	s = strings.ToValidUTF8(s, "\uFFFD")
	if len(s) <= maxProblem {
		return s
	}

	end := maxProblem - len(elided)
	for !utf8.RuneStart(s[end]) {
		end--
	}
	return s[:end] + elided
}
