package transport

import (
	"fmt"
	"testing"
	"time"
)

func TestAccount_TheCeilingRisesAndEnds(t *testing.T) {
	var c account
	now := time.Now()
	c.sockets.Store(399)
	for entry := range severalEntries {
		c.accepted(&witness{fmt.Sprint(entry), 400}, now)
	}

	for after, want := range map[time.Duration]string{
		0: "50 true", ceilingStep - 1: "50 true", ceilingStep: "-50 true", ceilingLife: "0 false",
	} {
		if got := fmt.Sprint(c.excess(now.Add(after))); got != want {
			t.Errorf("the excess after %v is %s, want %s", after, got, want)
		}
	}
}

func TestAccount_RareWitnessesOrOneEntrySetNoCeiling(t *testing.T) {
	var c account
	now := time.Now()
	for entry := range 10 {
		for range severalEntries {
			c.accepted(&witness{fmt.Sprint(entry), 400}, now)
		}
		for range witnessLife + 1 {
			c.accepted(nil, now)
		}
	}

	if _, limited := c.excess(now); limited {
		t.Error("the account has a ceiling")
	}
}

func TestAccount_DeadEntriesCostAtMostAnEighthOfTheConnections(t *testing.T) {
	var c account
	now := time.Now()
	c.sockets.Store(400)
	for range 1000 {
		c.spend(now, func(n int) int {
			c.sockets.Add(int64(-n))
			return n
		})
	}

	if left := c.established(); left != 350 {
		t.Errorf("%d connections are left, want 350", left)
	}
	if c.mayGetRoom(now.Add(noticeTime), true) {
		t.Error("refused connections are still tried again")
	}
}
