package model

import "time"

// Key names a site in a namespace.
type Key struct {
	Namespace string
	// Site is a site.Site.Key.
	Site string
}

// Exit describes a proxy, or one ID of a rotating vendor.
type Exit struct {
	// ID differs between two instances that have had the same Name.
	ID   string
	Name string
	// Vendor is set for an ID of a rotating vendor, and is the ID of the vendor's proxy.
	Vendor string
	// Group names the exit's pool, list or vendor.
	Group string
	// GroupSize counts the available members of the group. It is 0 if the exit is Rotating.
	GroupSize int
	// Joined is when the exit became available. It is zero if the exit is Rotating.
	Joined time.Time
	// Rotating says that the exit is an ID of a rotating vendor. The vendor has any number of IDs,
	// so a refused one is dropped.
	Rotating bool
	// Replaceable says that a ban could bring a new address.
	Replaceable bool
	// Flaky says that connections through the group often fail by chance. It is set only in the
	// result of a control request.
	Flaky bool
}
