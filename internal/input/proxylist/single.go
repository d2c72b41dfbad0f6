package proxylist

import (
	"errors"
	"net"
	"strings"
)

// ParseProxy reads one proxy as a vendor shows it, which is a URL or any unambiguous line of a
// list. The scheme of the result is empty if text has none. Errors quote nothing of text.
func ParseProxy(text string) (Entry, error) {
	text = strings.TrimSpace(text)
	scheme, rest, err := cutScheme(text)
	if err != nil {
		return Entry{}, err
	}
	if strings.ContainsAny(rest, "\r\n") {
		return Entry{}, errors.New("it must be one proxy on one line")
	}
	if host, port, ok := parseHostAndPort(strings.TrimSuffix(rest, "/")); ok {
		return Entry{Scheme: scheme, Host: host, Port: port}, nil
	}

	e, err := parseLine(text, Auto)
	// A single URL has a known shape, even if its password looks like a comment or another field.
	if err != nil && scheme != "" && !strings.Contains(rest, "://") {
		e, err = parseLine(text, UserAtHost)
	}

	if err != nil { // The advice for a list names flags that do not apply here.
		return Entry{},
			errors.New("it must be HOST:PORT or a URL such as http://USER:PASSWORD@HOST:PORT, with a port from 1 to 65535")
	}
	return e, CheckCredentials(e.Scheme, e.Username, e.Password)
}

// parseHostAndPort also accepts a host name without a dot, which a line of a list cannot have.
func parseHostAndPort(text string) (string, int32, bool) {
	name, number, err := net.SplitHostPort(text)
	host, hostOK := parseHost(name, true)
	port, portOK := parsePort(number)
	return host, port, err == nil && hostOK && portOK
}
