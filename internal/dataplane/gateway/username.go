package gateway

import (
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/validate/content"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
)

const (
	defaultTTL, longestTTL = 600 * time.Second, 24 * time.Hour
	defaultWait, maxWait   = 10 * time.Second, 30 * time.Second
	// An inspected request can wait for a new VM. The default is just below Scrapy's timeout.
	defaultInspectedWait, maxInspectedWait = 170 * time.Second, 300 * time.Second
	maxAttributes                          = 32
)

// parameters are what a user name of the form PRINCIPAL[,inspect][,pin/NAMESPACE/NAME][,key=value]… says.
type parameters struct {
	principal string
	filter    gatewayapi.Filter
	// selector is filter as text. It is equal for equal filters.
	selector        string
	session, target string
	// pin is the namespace/name of the only proxy to use, or empty.
	pin string
	// ttl is 0 if it is not given.
	ttl, wait       time.Duration
	strict, inspect bool
}

// parse reads username. It sets principal even if a parameter is invalid, so that only a client with a valid password learns why.
func (p *parameters) parse(username string) *failure {
	// Some clients, such as axios, send the user name as it stands in the URL. No valid name has a percent sign of its own.
	if decoded, err := url.PathUnescape(username); err == nil {
		username = decoded
	}
	principal, rest, more := strings.Cut(username, ",")
	p.principal, p.wait = principal, defaultWait
	// The word is bare, because inspect=true would be an attribute selector. It comes first here, because it changes the limit of wait.
	if p.inspect = strings.Contains(","+rest+",", ",inspect,"); p.inspect {
		p.wait = defaultInspectedWait
	}
	var seen, selector []string
	for more {
		var pair string
		pair, rest, more = strings.Cut(rest, ",")
		if pair == "inspect" {
			continue
		}
		key, value, ok := strings.Cut(pair, "=")
		if proxy, pinned := strings.CutPrefix(pair, pinPrefix); pinned && !ok {
			if invalid := p.setPin(proxy); invalid != nil {
				return invalid
			}
			continue
		}
		name := strings.TrimPrefix(key, "attr.")
		switch {
		case len(content.IsLabelKey(name)) > 0: // it is not repeated in the response, because it can be anything
			return invalidParameter("a key", "is not valid; write PRINCIPAL,key=value,key=value")
		case !ok:
			return invalidParameter(key, "needs a value, as in "+key+"=VALUE")
		}
		known, problem := p.set(key, value)
		if !known {
			key, problem = "attr."+name, p.setAttribute(name, value)
		}
		if slices.Contains(seen, key) {
			problem = "appears twice"
		}
		if problem != "" {
			return invalidParameter(name, problem)
		}
		seen = append(seen, key)
		if !known || key == "namespace" {
			selector = append(selector, key+"="+value)
		}
	}
	if p.pin != "" && p.session != "" {
		return invalidParameter("pin", "cannot be combined with session")
	}
	slices.Sort(selector)
	p.selector = strings.Join(selector, ",")
	return nil
}

// set applies a reserved key.
func (p *parameters) set(key, value string) (known bool, problem string) {
	var ok bool
	switch key {
	case "session":
		p.session, ok, problem = value, gatewayapi.ValidSession(value), "must be 1 to 64 letters, digits and characters of ._~-"
	case "ttl":
		p.ttl, ok = seconds(value, time.Second, longestTTL)
		problem = "must be a number of seconds from 1 to the operator's --max-lease-ttl"
	case "wait":
		p.wait, ok = seconds(value, 0, maxInspectedWait)
		ok = ok && (p.inspect || p.wait <= maxWait)
		problem = "must be a number of seconds from 0 to 30, or to 300 with inspect"
	case "strict":
		p.strict, ok, problem = value == "true", value == "true" || value == "false", "must be true or false"
	case "target":
		d, valid := forwardproxy.ParseHost(value)
		p.target, ok, problem = canonical(d), valid, "must be a host name without scheme and port"
	case "namespace":
		p.filter.Namespaces, ok, problem = []string{value}, len(content.IsDNS1123Label(value)) == 0, "must be the name of a namespace"
	default:
		return false, ""
	}
	if ok {
		problem = ""
	}
	return true, problem
}

func (p *parameters) setAttribute(name, value string) (problem string) {
	switch {
	case len(content.IsLabelValue(value)) > 0:
		return "must have at most 63 letters, digits and characters of ._-"
	case len(p.filter.Selector) == maxAttributes:
		return "is one attribute more than the 32 that are allowed"
	case p.filter.Selector == nil:
		p.filter.Selector = map[string]string{}
	}
	p.filter.Selector[name] = value
	return ""
}

func seconds(value string, least, most time.Duration) (time.Duration, bool) {
	n, err := strconv.ParseUint(value, 10, 32)
	d := time.Duration(n) * time.Second
	return d, err == nil && d >= least && d <= most
}

// canonical returns the spelling of host under which cooldowns are kept.
func canonical(host string) string {
	if strings.Contains(host, ":") {
		if a, err := netip.ParseAddr(host); err == nil {
			return a.Unmap().String()
		}
	}
	return strings.ToLower(strings.TrimSuffix(host, "."))
}

// internal reports whether a canonical host names a local or private destination without a DNS lookup. The upstream proxy judges
// what other names resolve to.
func internal(host string, policy forwardproxy.DestinationPolicy) bool {
	last := host[strings.LastIndexByte(host, '.')+1:]
	if last == "localhost" {
		return policy.Internal(netip.AddrFrom4([4]byte{127, 0, 0, 1}))
	}
	// Resolvers read a name that ends in a number, such as 127.1 or 0x7f000001, as an address.
	digits := "0123456789"
	if hex, is := strings.CutPrefix(last, "0x"); is {
		last, digits = hex, "0123456789abcdef"
	}
	if strings.Trim(last, digits) != "" && !strings.Contains(host, ":") {
		return false
	}
	a, err := netip.ParseAddr(host)
	return err != nil || policy.Internal(a)
}
