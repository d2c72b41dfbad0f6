package hostlist

import "strings"

// Request has every part of a request that names a host. Parts that it does not have are empty.
type Request struct {
	// Address is the destination as host:port.
	Address string
	// ServerName is the server name in the TLS handshake.
	ServerName string
	// Authority is the value of the Host field.
	Authority string
	// Target is the target in the request line. If it is a URL, a server prefers its host to
	// Authority.
	Target string
}

// Refuses reports whether r names a host that is not allowed. It also returns that host, or "" if
// the host is not valid.
func (l *List) Refuses(r Request) (host string, refused bool) {
	if l == nil {
		return "", false
	}

	named := make([]string, 0, 4)
	if r.Address != "" {
		named = append(named, hostOf(r.Address))
	}
	if r.ServerName != "" {
		named = append(named, r.ServerName)
	}
	if r.Authority != "" {
		named = append(named, hostOf(r.Authority))
	}
	if r.Target != "" && r.Target != "*" && r.Target[0] != '/' {
		named = append(named, hostOfURL(r.Target))
	}

	for _, host := range named {
		if !l.Allows(host) {
			host, _ = canonical(host)
			return host, true
		}
	}
	return "", false
}

// hostOfURL returns the host of target, or "" if target is not an HTTP URL. Only a slash ends the
// URL's authority, because servers disagree about the other delimiters.
func hostOfURL(target string) string {
	scheme, rest, _ := strings.Cut(target, "://")
	if !strings.EqualFold(scheme, "http") && !strings.EqualFold(scheme, "https") {
		return ""
	}
	authority, _, _ := strings.Cut(rest, "/")
	return hostOf(authority)
}

// hostOf returns the host of host[:port], or "" if authority has another form.
func hostOf(authority string) string {
	host := authority
	if i := strings.LastIndexByte(authority, ':'); i >= 0 && strings.Trim(authority[i+1:], "0123456789") == "" {
		host = authority[:i]
	}

	switch {
	case !strings.Contains(host, ":"):
		return host
	case strings.HasPrefix(host, "[") && strings.HasSuffix(host, "]"):
		return host[1 : len(host)-1]
	}
	return ""
}
