package proxyspec

import (
	"encoding/base64"
	"encoding/hex"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	// maxQuoted bounds the bytes of a vendor's text in a message, before they are escaped.
	maxQuoted = 200
	hidden    = "(hidden)"
	// maxDecodings is how many layers of percent-encoding are undone in search of a secret.
	maxDecodings = 3
)

// escapeSequence matches how URLs, JSON and HTML write a character that is not a letter or digit. A
// URL inside another URL is escaped more than once.
var escapeSequence = regexp.MustCompile(`%(?:25)*[[:xdigit:]]{2}|\\u[[:xdigit:]]{4}|\\x[[:xdigit:]]{2}|&#?\w+;`)

var percentEscape = regexp.MustCompile(`%[[:xdigit:]]{2}`)

// quote returns a text of the proxy's response as printable ASCII in quotes. It shortens the text,
// and hides each word that repeats a credential, because vendors name the login that they reject.
// It hides otherSecrets likewise.
func (p *Proxy) quote(text string, otherSecrets ...string) string {
	secrets := p.secretForms(otherSecrets)
	var shown strings.Builder
	for word := range strings.FieldsSeq(text) {
		if shown.Len() > maxQuoted {
			break
		}
		if repeatsAny(word, secrets) {
			word = hidden
		}
		shown.WriteString(" " + word)
	}

	text = strings.TrimPrefix(shown.String(), " ")
	if shown.Len() > maxQuoted {
		text = text[:maxQuoted] + "..."
	}
	return strconv.QuoteToASCII(text)
}

// secretForms returns the credentials, the other secrets and their encodings, reduced by
// lettersAndDigits, so that they can be found in a vendor's text.
func (p *Proxy) secretForms(others []string) (forms []string) {
	a := &p.Account
	for _, secret := range append([]string{
		p.Username, p.Password, p.Username + ":" + p.Password, a.Username,
		a.Password, a.Username + ":" + a.Password, a.ExitID,
	}, others...) {
		if secret == "" || secret == ":" {
			continue
		}
		encodings := []string{hex.EncodeToString([]byte(secret)), base64.StdEncoding.EncodeToString([]byte(secret))}
		for _, form := range slices.Concat(strings.Fields(secret), encodings, base64Inside(secret)) {
			forms = append(forms, lettersAndDigits(form))
		}
	}
	return forms
}

// base64Inside returns the Base64 forms that secret takes inside a longer encoded text, one for
// each of the three possible offsets. It leaves out the characters that also depend on the
// neighbouring bytes.
func base64Inside(secret string) (forms []string) {
	// minSecret is the length of the shortest secret for which Base64 forms are returned. The forms
	// of a shorter secret could occur in ordinary words.
	const minSecret = 5
	if len(secret) < minSecret {
		return nil
	}

	for offset, first := range []int{0, 2, 3} {
		text := append(make([]byte, offset), secret...)
		forms = append(forms, base64.StdEncoding.EncodeToString(text)[first:len(text)*8/6])
	}
	return forms
}

// repeatsAny reports whether word has one of the forms, with or without escaping. Removing the
// escape sequences is not enough, because a password can itself contain what looks like one.
func repeatsAny(word string, forms []string) bool {
	if containsAny(word, forms) || containsAny(escapeSequence.ReplaceAllString(word, ""), forms) {
		return true
	}

	for range maxDecodings {
		word = percentDecoded(word)
		if containsAny(word, forms) {
			return true
		}
	}
	return false
}

// percentDecoded undoes one layer of percent-encoding, and keeps a % that begins no escape.
func percentDecoded(text string) string {
	return percentEscape.ReplaceAllStringFunc(text, func(escape string) string {
		decoded, _ := hex.DecodeString(escape[1:]) // The pattern admits only hexadecimal digits.
		return string(decoded)
	})
}

func containsAny(word string, forms []string) bool {
	word = lettersAndDigits(word)
	return slices.ContainsFunc(forms, func(form string) bool { return strings.Contains(word, form) })
}

// lettersAndDigits returns only the ASCII letters and digits of s, in lower case. Escaping does not
// change these characters.
func lettersAndDigits(s string) string {
	return strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= '0' && r <= '9' {
			return r
		}
		return -1
	}, strings.ToLower(s))
}
