package client

import (
	"net/http"
	"strings"
)

// DefaultClassify is the classifier that Transport uses if TransportOptions.Classify is nil. A
// response from the target is ResultRateLimited for status 429, ResultBanned for 403 (but not for
// 401, which only asks for a login), and ResultOK otherwise. An error or a response from the proxy
// itself is ResultNone, because it does not show how the target treats the exit address.
func DefaultClassify(resp *http.Response, err error) Result {
	switch {
	case err != nil, resp == nil, byProxy(resp):
		return ResultNone
	case resp.StatusCode == http.StatusTooManyRequests:
		return ResultRateLimited
	case resp.StatusCode == http.StatusForbidden:
		return ResultBanned
	}
	return ResultOK
}

// byProxy reports whether the leased proxy generated resp itself. The operator's own proxies signal
// this with Proxy-Status (RFC 9209), and Squid with X-Squid-Error. A response that came through a
// CONNECT tunnel is always the target's.
func byProxy(resp *http.Response) bool {
	if tunnelled(resp) {
		return false
	}
	return resp.StatusCode == http.StatusProxyAuthRequired ||
		resp.Header.Get("X-Squid-Error") != "" || ownProxyError(resp)
}

// tunnelled reports whether resp came through a tunnel. With an https proxy, resp.TLS is set for
// plain requests too.
func tunnelled(resp *http.Response) bool {
	return resp.TLS != nil && (resp.Request == nil || resp.Request.URL == nil || resp.Request.URL.Scheme != "http")
}

func ownProxyError(resp *http.Response) bool {
	for _, field := range resp.Header.Values("Proxy-Status") {
		if strings.HasPrefix(field, "egress-proxy;") && strings.Contains(field, "error=") {
			return true
		}
	}
	return false
}
