package proxylist

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// Entry is one proxy of a list. Its values are valid in a Proxy and its Secret.
type Entry struct {
	// Scheme is one of Schemes.
	Scheme string `json:"scheme"`
	// Host is a lower-case DNS name, or an IP address without brackets.
	Host     string `json:"host"`
	Port     int32  `json:"port"`
	Username string `json:"username"`
	Password string `json:"password"`
	// Attributes has lower-case keys and values in the syntax of labels. It is nil if there are none.
	Attributes map[string]string `json:"attributes"`
	// Number is that of the entry's line in its page. JSON is often a single line, so there it
	// counts the entries.
	Number int `json:"-"`
}

// identity includes the password because some vendors select the exit with it.
type identity struct {
	scheme, host, username, password string
	port                             int32
}

func (e *Entry) identity() identity {
	return identity{e.Scheme, e.Host, e.Username, e.Password, e.Port}
}

const (
	schemeHTTP   = "http"
	schemeHTTPS  = "https"
	schemeSOCKS5 = "socks5"

	// maxCredentialBytes is the operator's limit for a user name or a password.
	maxCredentialBytes = 1024
	maxSOCKS5Bytes     = 255
	maxLabelBytes      = 63
	maxHostBytes       = 253
)

var errScheme = errors.New("the scheme is not supported; it must be http, https or socks5")

func parseScheme(s string) (string, bool) {
	switch strings.ToLower(s) {
	case "http":
		return schemeHTTP, true
	case "https":
		return schemeHTTPS, true
	case "socks5", "socks5h", "socks":
		return schemeSOCKS5, true
	}
	return "", false
}

// parseHost accepts an IP address or a DNS name. The name must have a dot unless undotted is set.
func parseHost(s string, undotted bool) (string, bool) {
	if s == "" || len(s) > maxHostBytes+1 {
		return "", false
	}
	if s[0] == '[' && s[len(s)-1] == ']' {
		return parseIP(s[1 : len(s)-1])
	}
	if strings.Contains(s, ":") {
		return parseIP(s)
	}
	if !isASCII(s) {
		return "", false
	}

	name := strings.ToLower(strings.TrimSuffix(s, "."))
	last, labels := "", 0
	for label := range strings.SplitSeq(name, ".") {
		if label == "" || len(label) > maxLabelBytes || label[0] == '-' || label[len(label)-1] == '-' ||
			strings.ContainsFunc(label, func(r rune) bool { return r != '-' && !isAlphanumeric(r) }) {
			return "", false
		}
		last, labels = label, labels+1
	}

	if hex, ok := strings.CutPrefix(last, "0x"); isDigits(last) || ok && strings.Trim(hex, "0123456789abcdef") == "" {
		// A name that ends in a number is an IPv4 address or nothing.
		_, err := netip.ParseAddr(name)
		return name, err == nil
	}
	return name, len(name) <= maxHostBytes && (labels > 1 || undotted)
}

func isLocalhost(host string) bool { return strings.EqualFold(host, "localhost") }

func parseIP(s string) (string, bool) {
	addr, err := netip.ParseAddr(s)
	return addr.Unmap().String(), err == nil && addr.Zone() == ""
}

func parsePort(s string) (int32, bool) {
	if len(s) > 5 || !isDigits(s) {
		return 0, false
	}
	var port int32
	for _, digit := range s {
		port = port*10 + digit - '0'
	}
	return port, port >= 1 && port <= 65535
}

// CheckCredentials returns an error, which quotes neither value, if a proxy of that scheme cannot
// use them. Both may be empty.
func CheckCredentials(scheme, username, password string) error {
	limit := maxCredentialBytes
	if scheme == schemeSOCKS5 {
		limit = maxSOCKS5Bytes
	}

	switch {
	case username == "" && password != "":
		return errors.New("there is a password but no user name")
	case strings.Contains(username, ":"):
		return errors.New("the user name contains a colon, which proxy authentication cannot carry")
	case len(username) > limit || len(password) > limit:
		return fmt.Errorf("the user name or the password is longer than %d bytes", limit)
	case strings.ContainsFunc(username, isUnprintable) || strings.ContainsFunc(password, isUnprintable):
		return errors.New("the user name or the password contains a tab, a control character or invalid UTF-8")
	case len(password) > 3 && strings.Trim(password, "*•●") == "":
		return errors.New("the password is masked; export the list with its passwords")
	}
	return nil
}

// unaccented covers the Latin letters that have no Unicode decomposition.
var unaccented = strings.NewReplacer("ß", "ss", "æ", "ae", "œ", "oe", "ø", "o", "ł",
	"l", "đ", "d", "ð", "d", "þ", "th", "ı", "i")

// Slug turns text into a label value, such as "São Paulo" into "sao-paulo". It is empty for text
// without Latin letters or digits.
func Slug(text string) string {
	text = strings.ToLower(text)
	if !isASCII(text) {
		text = unaccented.Replace(norm.NFD.String(text))
	}

	out := make([]byte, 0, maxLabelBytes)
	var gap byte
	for _, r := range text {
		switch {
		case len(out) >= maxLabelBytes:
		case isAlphanumeric(r):
			if gap != 0 && len(out) > 0 {
				out = append(out, gap)
			}
			out, gap = utf8.AppendRune(out, r), 0
		case gap == 0 && r == '_':
			gap = '_'
		case gap == 0 && r == '.':
			gap = '.'
		case !unicode.Is(unicode.Mn, r):
			gap = '-'
		}
	}
	return strings.TrimRight(string(out[:min(len(out), maxLabelBytes)]), "-_.")
}

func isAlphanumeric(r rune) bool { return 'a' <= r && r <= 'z' || '0' <= r && r <= '9' }

func isUnprintable(r rune) bool { return unicode.IsControl(r) || r == utf8.RuneError }

func isDigits(s string) bool {
	return s != "" && !strings.ContainsFunc(s, func(r rune) bool { return r < '0' || r > '9' })
}

func isASCII(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r >= utf8.RuneSelf })
}
