package fair

import (
	"fmt"
	"testing"
)

// fill lets principal take all that it may, and returns how much it then holds.
func fill(c *Counts, principal string, limit int, shared bool) int {
	for c.Take(principal, limit, shared) {
	}
	return c.held[principal]
}

func TestHasRoom_KeepsRoomOnlyIfThereAreOthers(t *testing.T) {
	if got := fill(&Counts{}, "only", 1000, false); got != 1000 {
		t.Errorf("the only principal got %d of 1000", got)
	}

	var c Counts
	for i, want := range []int{750, 188, 47, 12, 3, 0} {
		if got := fill(&c, fmt.Sprint(i), 1000, true); got != want {
			t.Errorf("principal %d got %d, want %d", i, got, want)
		}
	}
}

func TestHasRoom_LeadsToEqualPartsAsEntriesEnd(t *testing.T) {
	var c Counts
	fill(&c, "early", 700, true)
	for range 700 {
		fill(&c, "late", 700, true)
		c.Add("early", -1)
		fill(&c, "early", 700, true)
	}

	if early, late := c.held["early"], c.held["late"]; max(early-late, late-early) > weight {
		t.Errorf("the early principal holds %d and the late one %d", early, late)
	}
}

func TestLargest_PrefersTheAskerInATie(t *testing.T) {
	holdings := map[string]int{"a": 2, "b": 2, "c": 1}
	size := func(n int) int { return n }
	if Largest(holdings, size, "a") != "a" || Largest(holdings, size, "b") != "b" ||
		Largest(holdings, size, "c") == "c" {
		t.Error("an entry must come from a largest holder, and from the asker if that is one")
	}
}
