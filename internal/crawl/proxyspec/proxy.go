// Package proxyspec says how to reach a proxy, and what its error responses mean. It does no I/O.
package proxyspec

import (
	"encoding/base64"
	"net"
	"strconv"
)

// These are the protocols with which a Proxy can be reached.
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
	// CABundle holds PEM certificates to trust in addition to the system's.
	CABundle []byte `json:"caBundle,omitzero"`
	// ServerName replaces Host in the TLS handshake with the proxy.
	ServerName string `json:"serverName,omitzero"`
	// Certificate is the only certificate that the proxy may present, in PEM form. If it is set,
	// roots, names and dates are not checked.
	Certificate string `json:"certificate,omitzero"`
	// External says that a tenant chose the address, so the policy that restricts which addresses
	// may be dialled applies to it.
	External bool `json:"external,omitzero"`
	// Errors are the rules that give a meaning to the vendor's error responses.
	Errors []ErrorRule `json:"-"`
	// Account holds the original secrets if Username and Password were made by filling in a
	// vendor's templates. Otherwise it is zero.
	Account Account `json:"-"`
}

// Account has the secrets from which a vendor's credentials were made. The vendor's error messages
// can quote each secret by itself.
type Account struct {
	Username string
	Password string
	ExitID   string
}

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
