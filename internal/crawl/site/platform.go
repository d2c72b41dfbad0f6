package site

import "github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"

// Shopify is the name of the built-in platform, which limits an address across all of its shops.
const Shopify = "Shopify"

var shopifyFields = [...]HeaderMatch{{Name: "Powered-By", Contains: "Shopify"}, {Name: "X-ShopId"}}

// PlatformOf returns the name of the platform whose header field a response has, or "". That is the name of a Site of the namespace with
// HostsWithHeader, or Shopify. Any host can forge such a field.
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
