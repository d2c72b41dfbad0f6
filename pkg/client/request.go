package client

import (
	"encoding/json"
	"fmt"
	"time"
)

const (
	// maxSlice is the longest time that one request may ask the server to wait for a free proxy. A
	// longer Wait takes several requests.
	maxSlice = 30 * time.Second
	// MaxWait bounds Request.Wait.
	MaxWait = 24 * time.Hour
	// topTier is the highest valid value of Request.MaxTier.
	topTier = 9
)

// Prefer tells the server how to choose between proxies that have the same number of leases.
type Prefer string

// The values of Prefer. PreferDefault leaves the choice to the server.
const (
	PreferDefault  Prefer = ""
	PreferLatency  Prefer = "latency"
	PreferRotation Prefer = "rotation"
)

// Request describes the lease that Acquire asks for. The zero value asks for any proxy in any
// namespace, with no specific target, the server's default TTL and no waiting.
type Request struct {
	// Selector holds attributes that the proxy must have: at most 32, shaped like Kubernetes labels.
	Selector map[string]string
	// Namespace restricts the lease to proxies in one namespace. Empty means all namespaces that
	// the token may see.
	Namespace string
	// TTL is how long the lease lasts when it is granted and after each renewal. It must be whole
	// seconds, from 1 s to the server's limit (1 h by default). 0 means the server's default (5
	// minutes). If the crawler dies, its leases remain for up to this long.
	TTL time.Duration
	// Target is the host name that will be crawled, in any form that CanonicalTarget accepts, or
	// empty for no specific host. Proxies that are in cooldown for this host are not leased, and
	// reports apply to this host by default.
	Target string
	// Prefer tells the server how to choose between proxies that have the same number of leases.
	Prefer Prefer
	// Wait is the maximum time to wait for a proxy if none is free, from 0 (no waiting) to MaxWait. It
	// is rounded to whole seconds for the server, so the actual wait may differ by half a second.
	Wait time.Duration
	// Session is an ID of 1 to 64 letters, digits and the characters ._~-. All requests of one
	// principal with the same ID share one lease, including requests through a gateway. Releasing
	// that lease ends the session for all of them.
	Session string
	// Schemes lists the proxy protocols that the caller can use: http, https and socks5. Empty
	// means http only. net/http and Transport support all three.
	Schemes []string
	// MaxTier is the highest Proxy.Tier that may be leased, from 0 to 9, or nil for no limit.
	MaxTier *int
}

// checked validates r and returns a copy with Target in canonical form.
func (r Request) checked() (Request, error) {
	switch {
	case r.TTL < 0 || r.TTL%time.Second != 0 || r.TTL > maxTTL:
		return r, fmt.Errorf("client: TTL %v must be whole seconds, at least 1s, or 0 for the server's default", r.TTL)
	case r.Wait < 0 || r.Wait > MaxWait:
		return r, fmt.Errorf("client: Wait %v is not within 0 and %v", r.Wait, MaxWait)
	case r.Prefer != PreferDefault && r.Prefer != PreferLatency && r.Prefer != PreferRotation:
		return r, fmt.Errorf("client: Prefer %q is neither %s nor %s", r.Prefer, PreferLatency, PreferRotation)
	case r.MaxTier != nil && (*r.MaxTier < 0 || *r.MaxTier > topTier):
		return r, fmt.Errorf("client: MaxTier %d is not within 0 and %d", *r.MaxTier, topTier)
	}

	if r.Target != "" {
		target, err := CanonicalTarget(r.Target)
		if err != nil {
			return r, err
		}
		r.Target = target
	}
	return r, nil
}

type wireRequest struct {
	Selector    map[string]string `json:"selector,omitempty"`
	Namespace   string            `json:"namespace,omitempty"`
	TTLSeconds  int64             `json:"ttlSeconds,omitempty"`
	Target      string            `json:"target,omitempty"`
	Prefer      Prefer            `json:"prefer,omitempty"`
	WaitSeconds int64             `json:"waitSeconds,omitempty"`
	Session     string            `json:"session,omitempty"`
	Schemes     []string          `json:"schemes,omitempty"`
	MaxTier     *int              `json:"maxTier,omitempty"`
}

// body returns r as a JSON request body that asks the server to wait up to slice for a free proxy.
func (r Request) body(slice time.Duration) []byte {
	return encode(wireRequest{
		Selector: r.Selector, Namespace: r.Namespace, TTLSeconds: int64(r.TTL / time.Second), Target: r.Target,
		Prefer: r.Prefer, WaitSeconds: int64(slice / time.Second),
		Session: r.Session, Schemes: r.Schemes, MaxTier: r.MaxTier,
	})
}

// encode marshals v to JSON and panics on failure. It is only used for structs of strings and
// numbers, which cannot fail.
func encode(v any) []byte {
	body, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return body
}
