// Package proxyspec says how to reach a proxy, and what its error responses mean. It does no I/O.
package proxyspec

import (
	"encoding/base64"
	"net"
	"strconv"
)

// The schemes of a Proxy.
const (
	HTTP   = "http"
	HTTPS  = "https"
	SOCKS5 = "socks5"
)

// Proxy says how to reach a proxy.
type Proxy struct {
	Scheme string `json:"scheme"`
	Host   string `json:"host"`
	Port   uint16 `json:"port"`
	// Username is empty if the proxy needs no credentials.
	Username string `json:"username,omitzero"`
	Password string `json:"password,omitzero"`
	// CABundle holds PEM certificates to trust in addition to the system's. ServerName replaces Host in the TLS handshake.
	CABundle   []byte `json:"caBundle,omitzero"`
	ServerName string `json:"serverName,omitzero"`
	// Certificate, in PEM, is the only one that the proxy may present. If it is set, roots, names and dates do not matter.
	Certificate string `json:"certificate,omitzero"`
	// External says that a tenant chose the address, so the dial policy applies to it.
	External bool `json:"external,omitzero"`
	// Errors explain the error responses of a vendor.
	Errors []ErrorRule `json:"-"`
	// Account is zero unless Username and Password are a vendor's templates, filled in.
	Account Account `json:"-"`
}

// Account has the secrets from which a vendor's credentials were made. The vendor's errors can repeat
// each of them alone.
type Account struct{ Username, Password, ExitID string }

// Address returns host:port.
func (p *Proxy) Address() string { return net.JoinHostPort(p.Host, strconv.Itoa(int(p.Port))) }

// String hides the credentials from careless formatting.
func (p Proxy) String() string { return p.Scheme + "://" + p.Address() }

// GoString hides the credentials from %#v.
func (p Proxy) GoString() string { return p.String() }

// Authorization returns the Proxy-Authorization field with its line break, or "" without credentials.
func (p *Proxy) Authorization() string {
	if p.Username == "" {
		return ""
	}
	return "Proxy-Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(p.Username+":"+p.Password)) + "\r\n"
}
