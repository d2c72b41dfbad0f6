package proxylist

import (
	"net"
	"net/url"
	"strconv"
	"strings"
)

// Address returns host:port.
func (e *Entry) Address() string { return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))) }

// URL returns the entry as a line of a list, with its password and without its attributes.
func (e *Entry) URL() string {
	if e.Username == "" {
		return e.Scheme + "://" + e.Address()
	}
	username := escape(e.Username)
	if isDigits(e.Password) { // first.last:1234 could also be read as a host and a port.
		username = strings.ReplaceAll(username, ".", "%2E")
	}
	return e.Scheme + "://" + username + ":" + escape(e.Password) + "@" + e.Address()
}

// escape also encodes the punctuation that a URL allows in a login, because a list can use it as a
// delimiter.
func escape(text string) string { return strings.ReplaceAll(url.QueryEscape(text), "+", "%20") }
