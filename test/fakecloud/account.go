package fakecloud

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Account is the stock and the limits that apply to a creation. The zero value has everything in
// stock and no limit.
type Account struct {
	// SoldOut lists what cannot be ordered, as "TYPE" or "TYPE PLACE". A place is a zone on AWS and
	// a region elsewhere.
	SoldOut []string
	// Withdrawn is like SoldOut, but the cloud's error says that it does not offer the type there.
	Withdrawn []string
	// StaleStock makes the list of types show sold-out and withdrawn types as available.
	StaleStock bool
	// Limit is the number of vCPUs on AWS, and of machines elsewhere.
	Limit int
	// PendingVerification, FreePlan and IPv6Subnets apply only to AWS.
	PendingVerification, FreePlan, IPv6Subnets bool
	// NoSSHKey applies to Hetzner and DigitalOcean, and NoDefaultVPC to AWS.
	NoSSHKey, NoDefaultVPC bool
}

// NewAccount returns the limits of an account that has just been opened.
func (k Kind) NewAccount() Account {
	return map[Kind]Account{AWS: {Limit: 5, FreePlan: true}, Hetzner: {Limit: 5}, DigitalOcean: {Limit: 3}}[k]
}

// SetAccount replaces the stock and the limits.
func (c *Cloud) SetAccount(a Account) {
	defer c.lock()()
	c.account = a
}

// MachineType is an item of a cloud's catalogue.
type MachineType struct {
	Name             string
	VCPUs, MemoryMiB int
	// Monthly is the price in the cloud's currency. Only the prices that the documentation quotes
	// are real.
	Monthly  string
	ARM      bool
	FreePlan bool
}

// Types returns the catalogue. A creation may also name other types, which count as having two vCPUs.
func (k Kind) Types() []MachineType {
	return map[Kind][]MachineType{
		AWS: {
			{Name: "t4g.nano", VCPUs: 2, MemoryMiB: 512, Monthly: "3.07", ARM: true},
			{Name: "t4g.micro", VCPUs: 2, MemoryMiB: 1024, Monthly: "6.13", ARM: true, FreePlan: true},
			{Name: "t3.micro", VCPUs: 2, MemoryMiB: 1024, Monthly: "7.59", FreePlan: true},
		},
		Hetzner: {
			{Name: "cx23", VCPUs: 2, MemoryMiB: 4096, Monthly: "5.49"},
			{Name: "cax11", VCPUs: 2, MemoryMiB: 4096, Monthly: "5.99", ARM: true},
			{Name: "cpx12", VCPUs: 1, MemoryMiB: 2048, Monthly: "11.49"},
		},
		DigitalOcean: {
			{Name: "s-2vcpu-2gb", VCPUs: 2, MemoryMiB: 2048, Monthly: "18"},
			{Name: "s-1vcpu-512mb-10gb", VCPUs: 1, MemoryMiB: 512, Monthly: "4"},
			{Name: "s-1vcpu-1gb", VCPUs: 1, MemoryMiB: 1024, Monthly: "6"},
		},
	}[k]
}

// Places returns the zones of AWS's region, or the regions of another cloud.
func (k Kind) Places() []string {
	return map[Kind][]string{
		AWS: {awsRegion + "a", awsRegion + "b", awsRegion + "c"}, Hetzner: {"fsn1", "nbg1", "hel1"}, DigitalOcean: {"fra1", "ams3", "lon1"},
	}[k]
}

func (k Kind) machineType(name string) MachineType {
	for _, t := range k.Types() {
		if t.Name == name {
			return t
		}
	}
	return MachineType{Name: name, VCPUs: 2}
}

func containsType(list []string, machineType, place string) bool {
	return slices.Contains(list, machineType) || slices.Contains(list, machineType+" "+place)
}

// inStock returns the places where the cloud says that a type can be ordered.
func (c *Cloud) inStock(machineType string) []string {
	return slices.DeleteFunc(c.Kind.Places(), func(place string) bool {
		return !c.account.StaleStock && containsType(slices.Concat(c.account.SoldOut, c.account.Withdrawn), machineType, place)
	})
}

// limitUsage returns how much of Account.Limit a machine uses.
func (c *Cloud) limitUsage(machineType string) int {
	if c.Kind == AWS {
		return c.Kind.machineType(machineType).VCPUs
	}
	return 1
}

// used returns how much of Account.Limit is in use.
func (c *Cloud) used() (n int) {
	for _, m := range c.machines {
		if c.phase(m) != gone {
			n += c.limitUsage(m.Type)
		}
	}
	return n
}

// creationProblem returns why the account cannot create m, or the zero value.
func (c *Cloud) creationProblem(m Machine) problem {
	a := c.account
	switch {
	case c.Kind == AWS && a.PendingVerification:
		return problem{400, "PendingVerification", "Your request for accessing resources in this region is being validated."}
	case c.Kind == AWS && a.FreePlan && !c.Kind.machineType(m.Type).FreePlan:
		return problem{400, "InvalidParameterCombination", "The specified instance type is not eligible for Free Tier."}
	case a.Limit > 0 && c.used()+c.limitUsage(m.Type) > a.Limit:
		return c.Kind.frontend().refusals[Quota]
	case containsType(a.Withdrawn, m.Type, m.Zone):
		return c.stockOut(m, true)
	case containsType(a.SoldOut, m.Type, m.Zone):
		return c.stockOut(m, false)
	}
	return problem{}
}

func (c *Cloud) stockOut(m Machine, withdrawn bool) problem {
	p := c.Kind.frontend().refusals[StockOut]
	switch {
	case withdrawn && c.Kind == Hetzner:
		p = problem{422, "invalid_input", "unsupported location for server type"}
	case withdrawn && c.Kind == AWS:
		p = problem{400, "Unsupported", fmt.Sprintf("Your requested instance type (%s) is not supported in your requested Availability Zone (%s).", m.Type, m.Zone)}
	}

	if zones := c.inStock(m.Type); c.Kind == AWS && len(zones) > 0 {
		p.message += " Please retry your request by not specifying an Availability Zone or choosing " + strings.Join(zones, ", ") + "."
	}
	return p
}

// Admits reports whether the firewalls of the machine with that address let a client connect to a
// TCP port. A machine without a firewall that the cloud knows admits everyone.
func (c *Cloud) Admits(address string, client netip.Addr, port int) bool {
	defer c.lock()()

	filtered := false
	for _, m := range c.visible(func(m *Machine) bool { return m.IP == address }) {
		for _, f := range c.firewalls {
			if !slices.Contains(m.Firewalls, f.ID) {
				continue
			}

			filtered = true
			for _, rule := range f.Inbound {
				if source, ok := strings.CutPrefix(rule, fmt.Sprintf("tcp %d ", port)); ok && netip.MustParsePrefix(source).Contains(client) {
					return true
				}
			}
		}
	}
	return !filtered
}
