package diagnosis

import (
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// Prohibition describes a group that is blocked by its vendor. It has none of the vendor's words,
// because they can hold the URL of another principal. shorten is as in Describe.
func Prohibition(g client.BlockedGroup, shorten func(string) string) string {
	kind, name := GroupName(g.Namespace+"/"+g.Group, shorten)
	if kind != "proxy" { // The name is that of a list, and not that of a vendor.
		name = "of " + GroupInWords(kind, name)
	}
	return "the vendor " + name + " does not allow this site"
}

// prohibitions has a clause for each vendor that does not allow the site.
func (d describer) prohibitions() (clauses []clause) {
	for _, g := range d.row.BlockedGroups {
		if g.ByVendor {
			clauses = append(clauses, clause{claim: Prohibition(g, d.shorten)})
		}
	}
	return clauses
}

// blockedBySite returns the groups that the site itself refuses.
func blockedBySite(row *client.ActivityRow) []client.BlockedGroup {
	return slices.DeleteFunc(slices.Clone(row.BlockedGroups), func(g client.BlockedGroup) bool { return g.ByVendor })
}
