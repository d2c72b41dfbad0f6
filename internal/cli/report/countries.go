package report

import (
	"fmt"
	"io"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// CountryMismatch is a proxy whose probes observe another country than it states. That needs no
// attention, because the databases behind probe URLs disagree with each other.
type CountryMismatch struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	Stated    string `json:"stated"`
	Observed  string `json:"observed"`
}

func (s *Status) compareCountries(p *client.Proxy) {
	if stated := p.Attributes[policy.Country]; proxylist.StatesOtherCountry(stated, p.ObservedCountry) {
		s.CountryMismatches = append(s.CountryMismatches, CountryMismatch{
			p.Namespace, p.Name, stated, p.ObservedCountry,
		})
	}
}

func printCountryMismatches(in *factory.Installation, w io.Writer, all []CountryMismatch) {
	if len(all) == 0 {
		return
	}

	first := all[0]
	example := fmt.Sprintf("%s states %s and is observed in %s",
		in.DisplayName(first.Namespace, first.Name), first.Stated, first.Observed)
	fmt.Fprintf(w,
		"\n%s in another country than stated: %s. Selectors use the stated country; epx get proxies shows both.\n",
		output.Counted(len(all), "proxy is", "proxies are"), output.Printable(example, ""))
}
