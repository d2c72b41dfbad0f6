package proxyspec

import (
	"encoding/base64"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// IsEchoedIn reports whether a response repeats the password of p. body is the beginning of the
// body, as it was sent.
//
// The response may be a site's. That site can contain a weak password by chance, or can belong to a
// client that lists guesses to see whether the response is changed. Therefore only a strong
// password is searched for everywhere.
func (p *Proxy) IsEchoedIn(response *message.Head, body []byte) bool {
	head := []byte(response.Reason + "\r\n")
	for i := range response.Fields {
		head = response.Fields[i].Append(head)
	}
	text := string(head) + string(site.Content(response, body))

	if p.hasLogin(text) || p.hasLogin(percentDecoded(text)) {
		return true
	}

	var forms []string
	for _, password := range []string{p.Password, p.Account.Password} {
		if isStrong(password) {
			for _, form := range append(base64Inside(password), password) {
				forms = append(forms, lettersAndDigits(form))
			}
		}
	}
	return len(forms) > 0 && repeatsAny(text, forms)
}

// hasLogin reports whether text has the header field with the login, whatever its value, or the
// login itself in plain text or in Base64.
func (p *Proxy) hasLogin(text string) bool {
	if strings.Contains(strings.ToLower(text), "proxy-authorization: basic ") {
		return true
	}

	name := p.Username + ":"
	encoded := base64.RawStdEncoding.EncodeToString([]byte(name + p.Password))
	nameEnd := len(name) * 8 / 6 // The later characters depend on the password.
	return followsFirst(text, name, p.Password) || followsFirst(text, encoded[:nameEnd], encoded[nameEnd:])
}

// followsFirst reports whether secret follows the first occurrence of name, and ends a word. Later
// occurrences are ignored, so that a text cannot test a list of guesses.
func followsFirst(text, name, secret string) bool {
	_, rest, hasName := strings.Cut(text, name)
	rest, hasSecret := strings.CutPrefix(rest, secret)
	return hasName && hasSecret && (rest == "" || lettersAndDigits(rest[:1]) == "")
}

// isStrong reports whether a password is unlikely to be in a page by chance, or in a list of guesses.
func isStrong(password string) bool {
	const (
		minLength = 12
		// The search ignores all but letters and digits. It needs minMixed of them if the password
		// has both, and otherwise minUnmixed.
		minMixed, minUnmixed = 8, 20
		digits               = "0123456789"
	)

	searched := lettersAndDigits(password)
	isMixed := strings.ContainsAny(searched, digits) && strings.Trim(searched, digits) != ""
	return len(searched) >= minUnmixed || isMixed && len(password) >= minLength && len(searched) >= minMixed
}

// WithoutCredentials removes the fields that repeat a credential of p, like slices.DeleteFunc.
func (p *Proxy) WithoutCredentials(fields []message.Field) []message.Field {
	secrets := p.secretForms(nil)
	return slices.DeleteFunc(fields, func(f message.Field) bool { return repeatsAny(f.Name+": "+f.Value, secrets) })
}
