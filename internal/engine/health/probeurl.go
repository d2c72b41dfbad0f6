package health

import (
	"errors"
	"net"
	"net/url"

	"golang.org/x/net/idna"
)

var errInvalidURL = errors.New("not an http or https URL with a host")

// probeURL is a parsed probe URL.
type probeURL struct {
	raw   string
	https bool
	// host is the bare name or address, in ASCII.
	host string
	// authority is host:port, and always includes the port.
	authority string
	// hostHeader repeats the URL's own authority.
	hostHeader string
	// path is the request target for an origin server.
	path string
	// absolute is the request target for a proxy.
	absolute string
}

// parseCached calls parseProbeURL and caches the last result, because most proxies share one probe URL.
func (p *TunnelProber) parseCached(raw string) (probeURL, error) {
	if last := p.lastURL.Load(); last != nil && last.raw == raw {
		return *last, nil
	}
	parsed, err := parseProbeURL(raw)
	if parsed.raw = raw; err == nil {
		p.lastURL.Store(new(parsed))
	}
	return parsed, err
}

func parseProbeURL(raw string) (probeURL, error) {
	u, err := url.Parse(raw)
	if err != nil {
		return probeURL{}, errInvalidURL
	}

	host, port := u.Hostname(), u.Port()
	if host == "" || (u.Scheme != "http" && u.Scheme != "https") {
		return probeURL{}, errInvalidURL
	}
	if host, err = idna.ToASCII(host); err != nil {
		return probeURL{}, errInvalidURL
	}

	parsed := probeURL{https: u.Scheme == "https", host: host, path: u.RequestURI()}
	defaultPort := "80"
	if parsed.https {
		defaultPort = "443"
	}

	if port == "" {
		parsed.authority = net.JoinHostPort(host, defaultPort)
		// Keep the brackets of an IPv6 address, but remove the default port.
		parsed.hostHeader = parsed.authority[:len(parsed.authority)-len(defaultPort)-1]
	} else {
		parsed.authority = net.JoinHostPort(host, port)
		parsed.hostHeader = parsed.authority
	}

	parsed.absolute = u.Scheme + "://" + parsed.hostHeader + parsed.path
	return parsed, nil
}
