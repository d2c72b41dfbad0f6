package usage

// HostUse is a part of one principal's recent traffic to one host.
type HostUse struct {
	Principal string
	Host      string
	Requests  int64
	// Served counts the Requests that neither failed nor ended blocked.
	Served int64
}

// HostUses returns the recent traffic of principal, or of all principals if principal is empty. A
// host can have several entries.
func (a *Activity) HostUses(principal string) (uses []HostUse) {
	q := ActivityQuery{By: ByPrincipal, Principal: principal}
	tables, _, _ := a.selected(&q)
	for _, table := range tables {
		for i := range table {
			c := &table[i]
			if !q.selects(c.principal, c.host) {
				continue
			}

			unserved := plus(c.Failures, plus(c.Results.Banned, c.Results.RateLimited))
			uses = append(uses, HostUse{
				Principal: c.principal,
				Host:      c.host,
				Requests:  c.Connections,
				Served:    max(c.Connections-unserved, 0),
			})
		}
	}
	return uses
}
