package site

import "github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"

// Shopify is the name of the built-in hosting platform. Shopify limits the rate of a client address
// across all of its shops.
const Shopify = "Shopify"

var shopifyFields = [...]HeaderMatch{{Name: "Powered-By", Contains: "Shopify"}, {Name: "X-ShopId"}}

// PlatformOf returns the name of the hosting platform that a header field of the response
// identifies, or "". The name is either Shopify, or the name of a Site in the namespace whose
// HostsWithHeader matches. Any host can forge such a field.
func (x *Index) PlatformOf(namespace string, response *message.Head) string {
	if x != nil {
		for _, spec := range x.platforms {
			if spec.Namespace == namespace && spec.HostsWithHeader.matches(response) {
				return spec.Name
			}
		}
	}

	for i := range shopifyFields {
		if shopifyFields[i].matches(response) {
			return Shopify
		}
	}
	return ""
}
