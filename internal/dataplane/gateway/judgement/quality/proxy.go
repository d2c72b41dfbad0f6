package quality

import (
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

const (
	// flakyShare is the least fraction of its recent tries that must have failed for a proxy to
	// count as flaky.
	flakyShare = 0.05
	// flakyFailures is the least number of its recent tries that must have failed for a proxy to
	// count as flaky.
	flakyFailures = 3
)

// Proxy is what is known about one proxy, whatever the site.
type Proxy struct {
	Rotation Rotation

	tries share
	// lastError is as in gatewayapi.ProxyFinding.
	lastError string
	// slowAt is the site at which the proxy was last found to be slow.
	slowAt string
	// forgedAt is the site for which the proxy last presented a false certificate.
	forgedAt string
	// shutOutAt is the last host to which connections through the proxy have failed more often than
	// chance explains. It is cleared when that host responds again.
	shutOutAt string
	// slowUntil is when the finding that the proxy is slow expires.
	slowUntil time.Time
	// flakyUntil is when the finding that the proxy is flaky expires.
	flakyUntil time.Time
	// forgingUntil is when the finding that the proxy forges certificates expires.
	forgingUntil time.Time
}

// Responded notes that a site has responded through p.
func (p *Proxy) Responded() { p.tries.addTry() }

// ShutOut notes that connections through p to host have failed more often in a row than chance explains.
func (p *Proxy) ShutOut(host string) { p.shutOutAt = strings.Clone(host) }

// IsShutOut reports whether connections through p to host have failed more often than chance explains
// (see ShutOut), and host has not responded since. One further failure is then evidence enough.
func (p *Proxy) IsShutOut(host string) bool { return host == p.shutOutAt }

// Reached notes that host has responded through p, which undoes ShutOut for that host.
func (p *Proxy) Reached(host string) {
	if p.IsShutOut(host) {
		p.shutOutAt = ""
	}
}

// Failed notes that a try through p has failed or was overtaken by a second try, although its
// request then succeeded.
func (p *Proxy) Failed(lastError string, now time.Time) {
	p.lastError = lastError
	p.tries.addFailure()
	p.flakyUntil = now.Add(memory)
}

// FoundSlow notes that p is clearly slow at a site.
func (p *Proxy) FoundSlow(site string, now time.Time) {
	p.slowAt = strings.Clone(site)
	p.slowUntil = now.Add(memory)
}

// FoundOrdinary notes that p is not slow at a site.
func (p *Proxy) FoundOrdinary(site string) {
	if site == p.slowAt {
		p.slowUntil = time.Time{}
	}
}

// Forged notes that p has presented a bad certificate for a host whose certificate was then valid
// through another proxy.
func (p *Proxy) Forged(host string, now time.Time) {
	p.forgedAt = strings.Clone(host)
	p.forgingUntil = now.Add(memory)
}

// Verified notes that p has presented a good certificate for host. That clears a finding of forgery
// only if it was for the same host, because some proxies forge the certificates of only some hosts.
func (p *Proxy) Verified(host string) {
	if host == p.forgedAt {
		p.forgingUntil = time.Time{}
	}
}

// Forges reports whether p has recently shown a false certificate.
func (p *Proxy) Forges(now time.Time) bool { return p.forgingUntil.After(now) }

// Finding returns what users are told about one of the Traits of p.
func (p *Proxy) Finding(name string, trait gatewayapi.ProxyTrait) gatewayapi.ProxyFinding {
	f := gatewayapi.ProxyFinding{Proxy: name, Trait: trait}
	if trait == gatewayapi.Flaky {
		f.Tries, f.Failures, f.LastError = int(p.tries.all), int(p.tries.failed), p.lastError
	}
	return f
}

// Traits returns the properties of p that are reported to users, such as being slow or flaky.
func (p *Proxy) Traits(now time.Time) (traits []gatewayapi.ProxyTrait) {
	if p.slowUntil.After(now) {
		traits = append(traits, gatewayapi.Slow)
	}
	if p.flakyUntil.After(now) && p.tries.failed >= max(flakyFailures, flakyShare*p.tries.all) {
		traits = append(traits, gatewayapi.Flaky)
	}
	if p.Forges(now) {
		traits = append(traits, gatewayapi.Forging)
	}
	if p.Rotation.result == Rotates {
		traits = append(traits, gatewayapi.Rotating)
	}
	return traits
}
