package check

import (
	"bytes"
	"net/netip"
	"regexp"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/health"
)

// maxEchoedValue bounds the text after the name of a field in which its addresses are looked for.
const maxEchoedValue = 512

var (
	// forwardingField matches the fields in which a proxy names its client, also in the spelling of
	// CGI. httpbin shows X-Forwarded-For only as "origin".
	forwardingField = regexp.MustCompile(`(?i)x[-_]forwarded[-_]for|forwarded|x[-_]real[-_]ip|client-ip|"origin"`)
	// punctuation matches what stands between the name of a field and its addresses in text, JSON
	// and HTML, and in the Forwarded field of RFC 7239.
	punctuation = regexp.MustCompile(`(?i)</?\w[^>]*>|&quot;|&#34;|\bfor=|\]:\d+|[\s"'\\=>,;\[\]]`)
)

// forwardedAddresses returns the addresses in the forwarding fields that a page echoes. A page
// that lacks the request's user agent is no echo, and may only write about such fields.
func forwardedAddresses(page []byte) (addresses []netip.Addr) {
	if !bytes.Contains(page, []byte(health.UserAgent)) {
		return nil
	}

	for _, name := range forwardingField.FindAllIndex(page, -1) {
		chain := leadingAddresses(string(page[name[1]:min(len(page), name[1]+maxEchoedValue)]))
		if isOrigin := page[name[0]] == '"'; isOrigin && len(chain) > 0 {
			chain = chain[:len(chain)-1] // The last one is the exit.
		}
		addresses = append(addresses, chain...)
	}
	return addresses
}

func leadingAddresses(value string) (addresses []netip.Addr) {
	for word := range strings.FieldsSeq(strings.TrimPrefix(punctuation.ReplaceAllString(value, " "), ":")) {
		if address, err := netip.ParseAddr(word); err == nil {
			addresses = append(addresses, address)
		} else if withPort, err := netip.ParseAddrPort(word); err == nil {
			addresses = append(addresses, withPort.Addr())
		} else if word != ":" {
			break
		}
	}
	return addresses
}
