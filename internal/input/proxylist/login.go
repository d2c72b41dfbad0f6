package proxylist

import (
	"errors"
	"strings"
)

// MaxLoginBytes is more than any valid credentials take, in any encoding.
const MaxLoginBytes = 16 << 10

// ParseLogin reads one line of the form user:pass for a proxy of that scheme. Its errors quote
// nothing of data.
func ParseLogin(data []byte, scheme string) (username, password string, err error) {
	text, err := decode(data)
	if err != nil {
		return "", "", errors.New("it must be text in UTF-8 or UTF-16 with a byte order mark")
	}

	text = strings.TrimSpace(text)
	username, password, found := strings.Cut(text, ":")
	if !found || username == "" || strings.Contains(text, "\n") {
		return "", "", errors.New("it must hold one line user:pass, or user: if there is no password")
	}

	// These are not removed, because a password can contain them.
	_, isScheme := parseScheme(username)
	switch {
	case strings.TrimLeft(username, "\"'`“„‘") != username:
		return "", "", errors.New("it must hold user:pass without quotes")
	case strings.TrimSpace(username) != username || strings.TrimSpace(password) != password:
		return "", "", errors.New("it must hold user:pass without spaces around the colon")
	case isScheme && strings.HasPrefix(password, "//"):
		return "", "", errors.New("it must hold only user:pass, and not a URL")
	}
	return username, password, CheckCredentials(scheme, username, password)
}
