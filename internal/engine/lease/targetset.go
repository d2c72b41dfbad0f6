package lease

import (
	"slices"
	"strings"
)

// targetSet holds cooldowns in a slice that is sorted by target. Most sets have one or two
// cooldowns, for which a map would take several times as much memory.
type targetSet []*cooldown

func (s targetSet) search(target string) (i int, found bool) {
	return slices.BinarySearchFunc(s, target, func(c *cooldown, target string) int {
		return strings.Compare(c.target, target)
	})
}

// get returns the cooldown for target, or nil.
func (s targetSet) get(target string) *cooldown {
	if i, found := s.search(target); found {
		return s[i]
	}
	return nil
}

// add inserts a cooldown whose target the set does not have.
func (s *targetSet) add(c *cooldown) {
	i, _ := s.search(c.target)
	*s = slices.Insert(*s, i, c)
}

func (s *targetSet) remove(target string) {
	if i, found := s.search(target); found {
		*s = slices.Delete(*s, i, i+1)
		if len(*s) == 0 {
			*s = nil
		}
	}
}
