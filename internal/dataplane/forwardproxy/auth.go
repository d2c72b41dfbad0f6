package forwardproxy

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"net"
	"net/url"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// EqualCredentials compares two pairs of user name and password in a time that does not depend on
// their content. It compares hashes, which have a fixed length, and always compares both parts.
func EqualCredentials(gotUsername, gotPassword, wantUsername, wantPassword string) bool {
	return equal(gotUsername, wantUsername)&equal(gotPassword, wantPassword) == 1
}

func equal(a, b string) int {
	x, y := sha256.Sum256([]byte(a)), sha256.Sum256([]byte(b))
	return subtle.ConstantTimeCompare(x[:], y[:])
}

// StaticCredentials authorizes exactly one pair of user name and password.
func StaticCredentials(username, password string) AuthorizeFunc {
	return func(gotUsername, gotPassword string, ok bool) bool {
		return EqualCredentials(gotUsername, gotPassword, username, password) && ok
	}
}

// VouchingListener is a listener for [Server.Serve] that knows some of its clients without a password.
type VouchingListener interface {
	net.Listener
	// Credentials returns those for an HTTP request that has none, or nil if the client is unknown.
	Credentials(client net.Conn) *url.Userinfo
}

// credentials returns those of a request.
func (c *conn) credentials(h *message.Head) (username, password string, ok bool) {
	if c.vouching == nil || h.Find("Proxy-Authorization") != nil {
		return parseProxyAuthorization(h)
	}
	user := c.vouching.Credentials(c.socket)
	password, _ = user.Password()
	return user.Username(), password, user != nil
}

// parseProxyAuthorization reads RFC 7617 Basic credentials. Anything but exactly one well-formed
// field counts as no credentials, because with two fields another hop could use a different field
// than this proxy.
func parseProxyAuthorization(h *message.Head) (username, password string, ok bool) {
	value, count := "", 0
	for i := range h.Fields {
		if f := &h.Fields[i]; f.Kind == message.ProxyAuthorization {
			value, count = f.Value, count+1
		}
	}

	if count != 1 {
		return "", "", false
	}

	scheme, token, found := strings.Cut(value, " ")
	if !found || !strings.EqualFold(scheme, "Basic") {
		return "", "", false
	}

	// One or more spaces may separate the scheme from the token. Strict rejects alternative
	// encodings of the same bytes.
	raw, err := base64.StdEncoding.Strict().DecodeString(strings.Trim(token, " "))
	if err != nil {
		return "", "", false
	}

	username, password, found = strings.Cut(string(raw), ":")
	if !found || strings.ContainsFunc(string(raw), isControl) {
		return "", "", false
	}
	return username, password, true
}

func isControl(r rune) bool { return r < 0x20 || r == 0x7f }
