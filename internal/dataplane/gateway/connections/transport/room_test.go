package transport

import (
	"testing"
	"time"
)

func TestRefusals_OnlyASlowRefusalAfterMakingRoomReplacesThePause(t *testing.T) {
	for name, c := range map[string]struct {
		count int
		took  time.Duration
		want  bool
	}{
		"no room was made yet": {0, time.Second, false},
		"a near proxy":         {chanceRefusals + 1, 50 * time.Millisecond, false},
		"a distant proxy":      {chanceRefusals + 1, time.Second, true},
	} {
		if got := (&refusals{count: c.count}).hadTimeToNotice(c.took); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
