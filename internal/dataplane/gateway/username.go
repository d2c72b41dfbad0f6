package gateway

import (
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/validate/content"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/runapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/runs"
)

const (
	defaultTTL  = 600 * time.Second
	longestTTL  = 24 * time.Hour
	defaultWait = 10 * time.Second
	maxWait     = 30 * time.Second
	// defaultInspectedWait is how long an inspected request waits by default. It is long because
	// such a request can wait for a new VM, and it is just below Scrapy's timeout.
	defaultInspectedWait = 170 * time.Second
	maxInspectedWait     = exits.MaxWait
	maxAttributes        = 32
)

// pinPrefix begins the parameter of a user name that pins requests to one proxy (exits.Client.Pin).
// The parameter contains no "=", because it would then be read as an attribute selector.
const pinPrefix = "pin/"

// parameters holds the settings that are parsed from a proxy user name of the form
// PRINCIPAL[,inspect|,mirror][,cache][,pin/NAMESPACE/NAME][,run/ID][,key=value]…. TTL is 0 if the
// user name does not set it.
type parameters struct {
	exits.Client
	inspect bool
	// runID is the ID that follows runapi.MemberWord in the user name, or empty. It names the run (of
	// epx run) to which the client belongs.
	runID string
	// followedID is the ID that follows runapi.FollowWord in the user name, or empty. It names the
	// run (of epx run) about which the client asks.
	followedID string
	// run is the run (of epx run) to which the client belongs, or nil.
	run *runs.Run
}

// parse reads username. It sets Principal even if a parameter is invalid, so that the password can
// be checked first, and only a client with a valid password learns what is invalid.
func (p *parameters) parse(username string) *message.Failure {
	// Some clients, such as axios, send the user name still percent-encoded, as it appears in the
	// proxy URL. Decoding is safe, because no valid user name contains a percent sign.
	if decoded, err := url.PathUnescape(username); err == nil {
		username = decoded
	}
	principal, rest, more := strings.Cut(username, ",")
	p.Principal, p.Wait = principal, defaultWait

	// The parameters inspect, mirror and cache have no value, because inspect=true would be an
	// attribute selector. They are read before the other parameters, because they change the upper
	// limit of the parameter wait.
	words := "," + rest + ","
	p.Mirror = strings.Contains(words, ",mirror,")
	p.Cache = strings.Contains(words, ",cache,")
	p.inspect = p.Mirror || p.Cache || strings.Contains(words, ",inspect,")
	if p.inspect {
		p.Wait = defaultInspectedWait
	}

	var seen, selector []string
	for more {
		var pair string
		pair, rest, more = strings.Cut(rest, ",")
		if pair == "inspect" || pair == "mirror" || pair == "cache" {
			continue
		}

		key, value, ok := strings.Cut(pair, "=")
		if proxy, pinned := strings.CutPrefix(pair, pinPrefix); pinned && !ok {
			if invalid := p.setPin(proxy); invalid != nil {
				return invalid
			}
			continue
		}
		if word, id := p.runWord(pair); id != nil && !ok {
			if invalid := setRunID(id, word, pair); invalid != nil {
				return invalid
			}
			continue
		}

		name := strings.TrimPrefix(key, "attr.")
		switch {
		case len(content.IsLabelKey(name)) > 0:
			// The invalid key is not quoted in the response, because it can contain anything.
			return failure.InvalidParameter("a key", "is not valid; write PRINCIPAL,key=value,key=value")
		case !ok:
			return failure.InvalidParameter(key, "needs a value, as in "+key+"=VALUE")
		}

		known, problem := p.set(key, value)
		if !known {
			key, problem = "attr."+name, p.setAttribute(name, value)
		}
		if slices.Contains(seen, key) {
			problem = "appears twice"
		}
		if problem != "" {
			return failure.InvalidParameter(name, problem)
		}

		seen = append(seen, key)
		if !known || key == "namespace" {
			selector = append(selector, key+"="+value)
		}
	}

	if p.Pin != "" && p.Session != "" {
		return failure.InvalidParameter("pin", "cannot be combined with session")
	}

	slices.Sort(selector)
	p.Selector = strings.Join(selector, ",")
	return nil
}

func (p *parameters) setPin(name string) *message.Failure {
	namespace, proxy, _ := strings.Cut(name, "/")
	switch {
	case p.Pin != "":
		return failure.InvalidParameter("pin", "appears twice")
	case len(content.IsDNS1123Label(namespace))+len(content.IsDNS1123Subdomain(proxy)) > 0:
		return failure.InvalidParameter("pin", "must have the form pin/NAMESPACE/NAME")
	}
	p.Pin = name
	return nil
}

// runWord checks whether pair begins with runapi.MemberWord or runapi.FollowWord. It returns that
// prefix, and a pointer to the field that stores the ID after the prefix. The pointer is nil if
// pair has neither prefix.
func (p *parameters) runWord(pair string) (word string, id *string) {
	switch {
	case strings.HasPrefix(pair, runapi.MemberWord):
		return runapi.MemberWord, &p.runID
	case strings.HasPrefix(pair, runapi.FollowWord):
		return runapi.FollowWord, &p.followedID
	}
	return "", nil
}

func setRunID(id *string, word, pair string) *message.Failure {
	switch {
	case *id != "":
		return failure.InvalidParameter(word+"ID", "appears twice")
	case !gatewayapi.ValidSession(pair[len(word):]):
		return failure.InvalidParameter(word+"ID", "needs an ID of 1 to 64 letters, digits and characters of ._~-")
	}
	*id = pair[len(word):]
	return nil
}

// set applies a parameter whose key is reserved, such as session or ttl. known is false for any
// other key.
func (p *parameters) set(key, value string) (known bool, problem string) {
	var ok bool
	switch key {
	case "session":
		p.Session, ok, problem = value, gatewayapi.ValidSession(value),
			"must be 1 to 64 letters, digits and characters of ._~-"
	case "ttl":
		p.TTL, ok = seconds(value, time.Second, longestTTL)
		problem = "must be a number of seconds from 1 to the operator's --max-lease-ttl"
	case "wait":
		p.Wait, ok = seconds(value, 0, maxInspectedWait)
		ok = ok && (p.inspect || p.Wait <= maxWait)
		problem = "must be a number of seconds from 0 to 30, or to 300 with inspect"
	case "strict":
		p.Strict, ok, problem = value == "true", value == "true" || value == "false", "must be true or false"
	case "target":
		d, valid := forwardproxy.ParseHost(value)
		p.Target, ok, problem = message.CanonicalHost(d), valid, "must be a host name without scheme and port"
	case "namespace":
		p.Filter.Namespaces, ok, problem = []string{value}, len(content.IsDNS1123Label(value)) == 0,
			"must be the name of a namespace"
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
	case len(p.Filter.Selector) == maxAttributes:
		return "is one attribute more than the 32 that are allowed"
	case p.Filter.Selector == nil:
		p.Filter.Selector = map[string]string{}
	}

	p.Filter.Selector[name] = value
	return ""
}

func seconds(value string, least, most time.Duration) (time.Duration, bool) {
	n, err := strconv.ParseUint(value, 10, 32)
	d := time.Duration(n) * time.Second
	return d, err == nil && d >= least && d <= most
}
