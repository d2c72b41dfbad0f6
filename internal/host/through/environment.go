package through

import (
	"cmp"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyenv"
)

// Environment describes how a command is to use the gateway.
type Environment struct {
	// Proxy is the gateway's URL with credentials.
	Proxy string
	// OwnPort, unless it is empty, replaces Proxy in the standard variables. It is the same URL with
	// the address of a port at which the run's processes need no password, because browsers take only
	// the address from there. EGRESS_GATEWAY keeps asking for it: many clients send their credentials
	// only when asked, and a session that a program has added to them would otherwise be lost.
	OwnPort string
	// APIs are the URLs of the operator's API. Requests to them carry tokens, so they must not pass
	// through an exit.
	APIs []string
	// Direct are other URLs that must not pass through an exit, and below whose names no site lies.
	Direct []string
	// Site is the URL of a site that should pass through an exit although it may share its address
	// with an API.
	Site string
	// NoProxy are the inherited values of no_proxy and NO_PROXY.
	NoProxy []string
}

// Variables returns the variables to set, and a notice for each way in which the inherited ones
// would bypass the gateway.
func (e Environment) Variables() (variables map[string]string, notices []string) {
	var exempt, unexpected []string
	for _, address := range e.APIs {
		if u, err := url.Parse(address); err == nil && proxyenv.MayBeAboveSites(u) {
			exempt = append(exempt, proxyenv.AddressOf(u))
		} else {
			exempt = append(exempt, e.exemptions(address)...)
		}
	}
	for _, address := range e.Direct {
		exempt = append(exempt, e.exemptions(address)...)
	}

	for _, entry := range e.inherited() {
		switch {
		case matchesEverything(entry):
			notices = append(notices,
				fmt.Sprintf("ignoring %q in NO_PROXY, because it would send everything past the gateway", entry))
			continue
		case !isLoopback(entry) && !slices.Contains(exempt, entry):
			unexpected = append(unexpected, entry)
		}
		exempt = append(exempt, entry)
	}
	if len(unexpected) > 0 {
		notices = append(notices,
			fmt.Sprintf("because of NO_PROXY, the command connects directly to %q", strings.Join(unexpected, ",")))
	}
	slices.Sort(exempt)
	noProxy := strings.Join(slices.Compact(exempt), ",")

	return proxyenv.Variables(e.Proxy, cmp.Or(e.OwnPort, e.Proxy), noProxy), notices
}

// Exempted returns the inherited entries of NO_PROXY that Variables keeps.
func (e Environment) Exempted() []string { return slices.DeleteFunc(e.inherited(), matchesEverything) }

func (e Environment) inherited() []string {
	entries := strings.Fields(strings.ReplaceAll(strings.Join(e.NoProxy, ","), ",", " "))
	slices.Sort(entries)
	return slices.Compact(entries)
}

// exemptions returns the entries of NO_PROXY for a URL. They normally name the whole host, because
// curl ignores an entry with a port, and Python's requests one with an address and a port.
func (e Environment) exemptions(address string) []string {
	u, err := url.Parse(address)
	if err != nil || u.Hostname() == "" {
		return nil
	}

	host := u.Hostname()
	if !isLoopback(host) {
		return []string{host}
	}
	switch site, err := url.Parse(e.Site); {
	case err == nil && site.Hostname() == host:
		// Those two clients understand a prefix, which most of the others ignore.
		return []string{u.Host, host + "/32", "localhost"}
	case err == nil && site.Hostname() == "127.0.0.1":
		return []string{host, "localhost"}
	}
	return []string{host, "localhost", "127.0.0.1"}
}

func matchesEverything(entry string) bool {
	prefix, err := netip.ParsePrefix(entry)
	return strings.Trim(entry, "*.") == "" || err == nil && prefix.Bits() == 0
}

func isLoopback(entry string) bool {
	host, _, _ := strings.Cut(strings.Trim(entry, "[]"), "/")
	addr, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && addr.IsLoopback()
}
