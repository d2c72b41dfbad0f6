package health

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

func TestExitIn_ReadsTheFormatsOfAddressServices(t *testing.T) {
	for body, want := range map[string]string{
		"198.51.100.7":                                 "198.51.100.7",
		"\ufeff 198.51.100.7\r\n":                      "198.51.100.7",
		"2001:DB8:0::1\n":                              "2001:db8::1",
		"::ffff:198.51.100.7":                          "198.51.100.7",
		`{"ip":"198.51.100.7","asn":{"id":1}}`:         "198.51.100.7",
		`{"origin":"10.0.0.1, 198.51.100.7"}`:          "198.51.100.7",
		"fl=1\nh=192.0.2.1\nip=198.51.100.7\r\nts=1\n": "198.51.100.7",
		"<html>198.51.100.7</html>":                    "",
		`{"ip":7}`:                                     "",
		"fe80::1%<script>":                             "",
		"0.0.0.0":                                      "",
	} {
		if got := ExitIn([]byte(body)); got != want {
			t.Errorf("ExitIn(%q) = %q, want %q", body, got, want)
		}
	}
}

func TestExitTracker_FollowsRareChangesAndIgnoresRotation(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for name, tc := range map[string]struct {
		seen       func(probe int) int
		want       string
		mostWrites int
	}{
		"stable":               {func(int) int { return 1 }, "1", 1},
		"changes once":         {func(probe int) int { return min(probe, 1) }, "1", 2},
		"changes rarely":       {func(probe int) int { return probe / 1000 }, "9", 10},
		"changes every time":   {func(probe int) int { return probe }, "", 4},
		"changes often":        {func(probe int) int { return probe / 10 }, "", 4},
		"rotates between two":  {func(int) int { return random.IntN(2) }, "", 4},
		"rotates, then stays":  {func(probe int) int { return min(probe, 100) }, "100", 5},
		"pauses now and again": {func(probe int) int { return max(probe%100, 30) }, "", 9},
	} {
		var tracker exitTracker
		var v fleet.Verdict
		writes := 0
		for probe := range 10_000 {
			if tracker.observe(&v, fmt.Sprint(tc.seen(probe))) {
				writes++
			}
		}

		if v.Exit != tc.want || v.ExitVaries != (tc.want == "") || writes > tc.mostWrites {
			t.Errorf("%s: exit %q after %d writes, want %q after at most %d",
				name, v.Exit, writes, tc.want, tc.mostWrites)
		}
	}
}
