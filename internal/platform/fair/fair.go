// Package fair divides a limit among principals, so that none can use it up for the others.
package fair

// weight is how many times the remaining room a principal may hold.
const weight = 3

// Share describes a limit and one principal's part in it.
type Share struct {
	// Limit bounds Used, which counts the entries of all principals. Held counts those of this one.
	Limit, Used, Held int
	// Shared says that there are other principals, whether or not they hold anything.
	Shared bool
}

// HasRoom reports whether the principal may take one more entry. A principal that is alone may use the whole limit. Otherwise it must hold
// less than three times what is free: the first to ask gets up to three quarters, the next three quarters of the rest, and so on. As
// entries end and are asked for again, all who want more approach equal parts.
func (s Share) HasRoom() bool {
	free := s.Limit - s.Used
	return free > 0 && (!s.Shared || s.Held < weight*free)
}

// Counts has the entries that each principal holds. The zero value is empty. It is not safe for concurrent use.
type Counts struct {
	total int
	held  map[string]int
}

// Add changes the count of principal by n.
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

// Held returns the count of principal.
func (c *Counts) Held(principal string) int { return c.held[principal] }

// Total returns the count of all principals.
func (c *Counts) Total() int { return c.total }

// HasRoom is Share.HasRoom for principal.
func (c *Counts) HasRoom(principal string, limit int, shared bool) bool {
	return Share{Limit: limit, Used: c.total, Held: c.held[principal], Shared: shared}.HasRoom()
}

// Take adds one to the count of principal if it has room, and reports whether it had.
func (c *Counts) Take(principal string, limit int, shared bool) bool {
	hasRoom := c.HasRoom(principal, limit, shared)
	if hasRoom {
		c.Add(principal, 1)
	}
	return hasRoom
}

// Largest returns the principal whose holdings have the largest size. In a tie, it returns asking if that is among them, so that nobody
// loses an entry to a principal that holds as much. It returns asking if there are no holdings.
func Largest[T any](holdings map[string]T, size func(T) int, asking string) string {
	largest, most := asking, 0
	for principal, held := range holdings {
		if n := size(held); n > most || n == most && principal == asking {
			largest, most = principal, n
		}
	}
	return largest
}
