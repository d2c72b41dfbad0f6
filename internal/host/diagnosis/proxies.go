package diagnosis

import (
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// mostNamedProxies bounds the proxies in one line.
const mostNamedProxies = 3

// traits has the words for each trait, the most serious first.
var traits = []struct {
	trait             gatewayapi.ProxyTrait
	one, many, remark string
}{
	{trait: gatewayapi.Forging, one: "proxy forges certificates", many: "proxies forge certificates"},
	{trait: gatewayapi.Flaky, one: "proxy is flaky", many: "proxies are flaky"},
	{trait: gatewayapi.Slow, one: "proxy is slow", many: "proxies are slow"},
	{
		trait: gatewayapi.Rotating, one: "proxy rotates", many: "proxies rotate",
		remark: "the gateway treats each connection as an exit, and --rotating states this from the start",
	},
}

// Proxies returns a line for each known trait among the findings. shorten is as in Describe.
func Proxies(findings []client.ProxyFinding, shorten func(string) string) (lines []string) {
	byTrait := map[string][]string{}
	for _, f := range findings {
		byTrait[f.Trait] = append(byTrait[f.Trait], proxyName(f, shorten))
	}

	for _, words := range traits {
		names := byTrait[string(words.trait)]
		if len(names) == 0 {
			continue
		}

		line := counted(len(names), words.one, words.many) + ": " +
			strings.Join(names[:min(len(names), mostNamedProxies)], ", ")
		if more := len(names) - mostNamedProxies; more > 0 {
			line += fmt.Sprintf(" and %d more", more)
		}
		lines = append(lines, join(line, words.remark))
	}
	return lines
}

// ProxyTrait says what a trait of client.ProxyFinding means for one proxy, such as "is flaky".
func ProxyTrait(trait string) string {
	for _, words := range traits {
		if string(words.trait) == trait {
			return join(strings.TrimPrefix(words.one, "proxy "), words.remark)
		}
	}
	return "is " + trait
}

// proxyName begins with the address, because the name of a listed proxy is a hash that its list
// does not contain.
func proxyName(f client.ProxyFinding, shorten func(string) string) string {
	name, failures := shorten(f.Namespace+"/"+f.Name), ProxyFailures(f)
	switch {
	case f.Address == "" && failures == "":
		return name
	case f.Address == "":
		return name + " (" + failures + ")"
	case failures == "":
		return f.Address + " (" + name + ")"
	}
	return f.Address + " (" + name + ", " + failures + ")"
}

// ProxyFailures counts the failed tries of a finding, and names the last error. It is empty if f has none.
func ProxyFailures(f client.ProxyFinding) string {
	if f.Failures == 0 {
		return ""
	}
	return fmt.Sprintf("%d of %d recent tries failed, last error: %s", f.Failures, f.Tries, f.LastError)
}

// ProxyAddress returns the host and port that clients connect to, or "" while the proxy has none.
func ProxyAddress(p *client.Proxy) string {
	if p.IP == "" {
		return ""
	}
	return net.JoinHostPort(p.IP, strconv.Itoa(p.Port))
}

// ProxyLabel returns the address of a listed proxy, whose name is a hash, and the name of any
// other. shorten is as in Describe.
func ProxyLabel(p *client.Proxy, shorten func(string) string) string {
	if listed := strings.HasPrefix(p.Group, "source/"); listed && p.IP != "" {
		return ProxyAddress(p)
	}
	return shorten(p.Namespace + "/" + p.Name)
}
