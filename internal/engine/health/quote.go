package health

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// shortestToken is the length from which a part of the probe URL may be a secret. Shorter parts,
// such as /ip, occur in ordinary words.
const shortestToken = 8

// Text returns the message for a user, which has the proxy's own words if there are any. Results
// must be compared by Message, because those words can change with each probe.
func (r *Result) Text() string { return cmp.Or(r.quoted, r.Message) }

// withWords adds to f what the error response says about its cause, if the prober quotes refusals.
// response can be nil.
func (x *exchange) withWords(f *failure, response *message.Head) *failure {
	if x.quotesRefusals && response != nil && response.Status >= http.StatusBadRequest {
		f.words = x.via.QuoteRefusal(response, possibleTokens(x.url.path)...)
	}
	return f
}

// possibleTokens returns the parts of a request target that a proxy's echo must not reveal.
func possibleTokens(target string) []string {
	_, query, _ := strings.Cut(target, "?")
	parts := strings.FieldsFunc(target, func(r rune) bool { return strings.ContainsRune("/?&=", r) })
	return slices.DeleteFunc(append(parts, query), func(part string) bool { return len(part) < shortestToken })
}

// addWords combines message, which describes f, with the words of the proxy.
func (f *failure) addWords(message string) string {
	// Vendors also send 407 for an account without traffic, or with too many connections.
	if f.loginGot407 {
		return "the proxy responded with 407 and says " + f.words + "; if that is about the credentials, " + f.loginAdvice
	}
	return message + "; the response says " + f.words
}
