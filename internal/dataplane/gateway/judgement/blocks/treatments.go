package blocks

import "github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"

// noteTreatment keeps for the next report that the site has refused x, or serves it again. The
// operator remembers that for later crawls. A vendor's ID would not last until then.
func (m moment) noteTreatment(x *exit, refused bool) {
	s := m.site
	if x.Rotating || len(s.table.treatments) == gatewayapi.MaxTreatments {
		return
	}
	s.table.treatments = append(s.table.treatments, gatewayapi.Treatment{
		Namespace: s.key.Namespace, Site: s.key.Site, Principal: s.principal,
		Host: s.Host, Name: x.Name, ID: x.ID, Refused: refused,
	})
}
