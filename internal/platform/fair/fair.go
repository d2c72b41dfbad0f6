// Package fair divides a limit among principals, which are the authenticated clients, so that no
// principal can use up the limit at the expense of the others.
package fair

// weight limits a principal's share: it may take more only while it holds less than weight times
// the amount that is still free.
const weight = 3

// Share describes a limit on a number of entries, and how much of it one principal (an
// authenticated client) holds.
type Share struct {
	// Limit is the most entries that all principals together may hold.
	Limit int
	// Used counts the entries of all principals.
	Used int
	// Held counts the entries of this principal.
	Held int
	// Shared says that there are other principals, whether or not they hold anything.
	Shared bool
}

// HasRoom reports whether the principal (an authenticated client) may take one more entry. If there
// is only one principal, it may use the whole limit. If there are several, each must hold less than
// three times what is free: the first to ask gets up to three quarters of the limit, the second
// gets three quarters of the rest, and so on. As entries are released and requested again, all
// principals that want more approach equal shares.
func (s Share) HasRoom() bool {
	free := s.Limit - s.Used
	return free > 0 && (!s.Shared || s.Held < weight*free)
}

// Counts counts the entries that each principal (authenticated client) holds of a shared limit. The
// zero value is empty. It is not safe for concurrent use.
type Counts struct {
	total int
	held  map[string]int
}

// Add changes the number of entries that principal holds by n.
func (c *Counts) Add(principal string, n int) {
	if c.held == nil {
		c.held = map[string]int{}
	}
	c.total += n
	c.held[principal] += n
	if c.held[principal] == 0 {
		delete(c.held, principal)
	}
}

// Held returns how many entries principal holds.
func (c *Counts) Held(principal string) int { return c.held[principal] }

// Total returns how many entries all principals hold together.
func (c *Counts) Total() int { return c.total }

// HasRoom reports whether principal may take one more entry without exceeding limit or its fair
// share of it. shared says that there are other principals. Share.HasRoom has the rule.
func (c *Counts) HasRoom(principal string, limit int, shared bool) bool {
	return Share{Limit: limit, Used: c.total, Held: c.held[principal], Shared: shared}.HasRoom()
}

// Take counts one more entry for principal if that exceeds neither limit nor the principal's fair
// share of it, and reports whether it did.
func (c *Counts) Take(principal string, limit int, shared bool) bool {
	hasRoom := c.HasRoom(principal, limit, shared)
	if hasRoom {
		c.Add(principal, 1)
	}
	return hasRoom
}

// Largest returns the principal whose holdings have the largest size. asking is the principal that
// needs room. If asking ties for the largest size, Largest returns asking, so that no principal
// loses an entry to another that holds as much. It also returns asking if there are no holdings.
func Largest[T any](holdings map[string]T, size func(T) int, asking string) string {
	largest, most := asking, 0
	for principal, held := range holdings {
		if n := size(held); n > most || n == most && principal == asking {
			largest, most = principal, n
		}
	}
	return largest
}
