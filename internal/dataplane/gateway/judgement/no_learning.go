package judgement

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// Unlearn drops what the gateway has concluded about each site whose Site resource has turned
// learning off, and lifts the bans that this gateway has imposed there. The record of a hosting
// platform stays, because it also applies to the platform's other hosts. Unlearn takes time in
// proportion to the known sites.
func (b *Bans) Unlearn(sites *site.Index, now time.Time) {
	for key, known := range b.known.All() {
		if _, isPlatform := site.ParsePlatformKey(key.Site); isPlatform ||
			sites.Find(key.Namespace, known.Host).Learns() {
			continue
		}

		for _, e := range known.Unlearn(now) {
			if len(b.lifted) < gatewayapi.MaxBans {
				b.lifted = append(b.lifted, gatewayapi.Ban{
					Name:      e.Name,
					ID:        e.ID,
					Principal: known.Principal(),
					Host:      known.Host,
				})
			}
		}
	}
}
