package judgement

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
)

// Proxy is what is known about one proxy, whatever the site. The zero value knows nothing.
type Proxy struct {
	Reputation Reputation
	Backlog    Backlog
	quality    quality.Proxy
	Ahead      AheadFailures
}

// Rotates reports whether each connection through the proxy was found to have a new address.
func (p *Proxy) Rotates() bool { return p.quality.Rotation.Found() }

// Generation returns a number that changes whenever the proxy is found to rotate its address.
func (p *Proxy) Generation() int { return p.quality.Rotation.Generation }

// HasRoom reports whether the proxy may get another request, given the number of its open requests.
// Its load is limited while it is unclear whether the proxy rotates.
func (p *Proxy) HasRoom(open int, now time.Time) bool { return p.quality.Rotation.HasRoom(open, now) }
