package picker

import "github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"

// Schemes is a set of proxy schemes. The zero value contains only http, because released clients
// reject other URLs.
type Schemes uint8

// The proxy schemes that a client can accept.
const (
	SchemeHTTP Schemes = 1 << iota
	SchemeHTTPS
	SchemeSOCKS5
	AllSchemes = SchemeHTTP | SchemeHTTPS | SchemeSOCKS5
)

// SchemeNamed returns the scheme with that name, and whether there is one.
func SchemeNamed(name string) (_ Schemes, ok bool) {
	switch name {
	case proxyspec.HTTPS:
		return SchemeHTTPS, true
	case proxyspec.SOCKS5:
		return SchemeSOCKS5, true
	}
	return SchemeHTTP, name == proxyspec.HTTP
}

func (s Schemes) contains(name string) bool {
	scheme, _ := SchemeNamed(name)
	return max(s, SchemeHTTP)&scheme != 0
}
