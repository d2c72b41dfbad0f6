package diagnosis

import (
	"cmp"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// CacheUseOf parses the amounts of u. Its error is that of money.Parse.
func CacheUseOf(u client.UsageCache) (gatewayapi.CacheUse, error) {
	saved, savedErr := money.Parse(cmp.Or(u.SavedCost, "0"))
	avoidable, avoidableErr := money.Parse(cmp.Or(u.AvoidableCost, "0"))
	use := gatewayapi.CacheUse{
		Hits:           u.Hits,
		SavedBytes:     u.SavedBytes,
		SavedCost:      saved,
		AvoidableBytes: u.AvoidableBytes,
		AvoidableCost:  avoidable,
	}
	return use, cmp.Or(savedErr, avoidableErr)
}
