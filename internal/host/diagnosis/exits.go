package diagnosis

import (
	"fmt"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// ProxyRefusal says that the proxies refuse tunnels to host. status is 0 for SOCKS proxies.
func ProxyRefusal(host string, status int) string {
	text := "the proxies refuse " + host
	if status != 0 {
		text += fmt.Sprintf(" with status %d", status)
	}

	if strings.Contains(host, ":") { // A URL has an IPv6 address in brackets.
		host = "[" + strings.Trim(host, "[]") + "]"
	}
	return fmt.Sprintf("%s; epx check LIST https://%s/ shows their reason", text, host)
}

// IsRefusedByProxies reports whether proxies have refused a site, and none has got a response from it.
func IsRefusedByProxies(row *client.ActivityRow) bool {
	return row.ProxyRefusal != nil && row.Failures >= row.Requests && (row.Inspected == nil || row.Inspected.Tries == 0)
}

func (d describer) proxyRefusal() string {
	if !IsRefusedByProxies(d.row) {
		return ""
	}
	return ProxyRefusal(d.row.Key, d.row.ProxyRefusal.Status)
}
