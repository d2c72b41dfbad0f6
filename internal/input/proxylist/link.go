package proxylist

import (
	"encoding/base64"
	"net/url"
	"regexp"
	"strings"
)

var (
	errEncodedLogin = ambiguousf("the user name looks like user:pass in base64; decode it, or pass --format user:pass@host:port if it is an API key")

	// changeIPLink matches the link with which a mobile proxy is told to change its address, which
	// vendors append in brackets.
	changeIPLink = regexp.MustCompile(`\pZ*\[https?://[^\[\]]+\]$`)
	// changeIPName matches the folded name of a column or a JSON field with such a link.
	changeIPName = regexp.MustCompile(`changeip|ipchange|^(proxy)?(ip)?(change|reset|rotate|rotation)(ip)?(url|link)$`)
)

const changeIPNotice = "The change-IP links of the list were dropped, because epx never calls them. Have the vendor change the addresses on a timer."

// hasChangeIPLink reports whether a line of text has a link in brackets.
func hasChangeIPLink(text string) bool {
	return strings.Contains(text, "[http:") || strings.Contains(text, "[https:")
}

func namesChangeIPLink(name string) bool { return changeIPName.MatchString(fold(name)) }

// cutChangeIPLink removes that link from the end of a line.
func cutChangeIPLink(line string) string {
	if !strings.HasSuffix(line, "]") {
		return line
	}
	return changeIPLink.ReplaceAllString(line, "")
}

// unwrapShareLink takes what follows scheme:// in a link that a proxy app has exported, and returns
// it without the #name and, if all of it is in base64, decoded.
func unwrapShareLink(link string) (address string, decoded bool) {
	address, name, _ := strings.Cut(link, "#")
	if text, ok := decodeBase64(address); ok {
		return text, true
	}
	if strings.Contains(name, "@") && !strings.Contains(address, "@") { // The # is part of a password.
		return link, false
	}
	return address, false
}

// decodeLogin replaces a lone user name that is user:pass in base64, as in share links. An HTTP
// proxy can have an API key of that form.
func decodeLogin(e *Entry) error {
	if e.Password != "" {
		return nil
	}

	login, ok := decodeBase64(e.Username)
	if !ok {
		return nil
	}
	if e.Scheme != schemeSOCKS5 {
		return errEncodedLogin
	}
	e.Username, e.Password, _ = strings.Cut(login, ":")
	return nil
}

// decodeBase64 accepts either alphabet and any padding, if the result is printable text with a colon.
func decodeBase64(text string) (string, bool) {
	if unescaped, err := url.PathUnescape(text); err == nil {
		text = unescaped
	}
	for _, encoding := range []*base64.Encoding{base64.RawStdEncoding, base64.RawURLEncoding} {
		if data, err := encoding.Strict().DecodeString(strings.TrimRight(text, "=")); err == nil {
			decoded := string(data)
			return decoded, strings.Contains(decoded, ":") && !strings.ContainsFunc(decoded, isUnprintable)
		}
	}
	return "", false
}
