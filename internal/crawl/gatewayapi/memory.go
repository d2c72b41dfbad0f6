package gatewayapi

// Memory is what the operator remembers of earlier crawls. It replaces the gateway's previous one.
type Memory struct {
	Sites []SiteMemory `json:"sites"`
}

// Crawl names the requests of one principal to one site. Each principal has its own memory, because
// a site may have reacted to its credentials or to its client.
type Crawl struct {
	Namespace string `json:"namespace"`
	// Site is a site.Site.Key.
	Site      string `json:"site"`
	Principal string `json:"principal"`
}

// SiteMemory is how a site has treated a crawl.
type SiteMemory struct {
	Crawl
	// Rate is the last rate that rejections have confirmed, or nil.
	Rate *LearnedRate `json:"rate,omitzero"`
	// Refused has the IDs of the proxies that the site has refused, with the oldest refusal first.
	Refused []string `json:"refused,omitempty"`
}

// MaxTreatments bounds Report.Treatments.
const MaxTreatments = 1000

// Treatment says that a site has refused the exit of a proxy, or that it serves one that it had
// refused.
type Treatment struct {
	Crawl
	// Host is one host of the site.
	Host string `json:"host"`
	// Name and ID identify the proxy.
	Name    string `json:"name"`
	ID      string `json:"id"`
	Refused bool   `json:"refused,omitzero"`
}
