package diagnosis

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// Countries returns the countries by which a client can select p.
func Countries(p *client.Proxy) []string {
	var choices policy.Choices
	if p.Rotating != nil {
		choices = p.Rotating.Choices
	}
	return policy.Countries(p.Attributes, choices, p.ObservedCountry)
}

// CountryHint says which countries the proxies have, or else how to give them one.
func CountryHint(selected string, proxies []client.Proxy) string {
	var countries []string
	for i := range proxies {
		countries = append(countries, Countries(&proxies[i])...)
	}
	return policy.CountryHint(selected, countries)
}
