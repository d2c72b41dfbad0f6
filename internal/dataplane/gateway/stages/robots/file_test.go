package robots

import (
	"testing"
	"time"
)

func TestAfter_FollowsEachFetch(t *testing.T) {
	now, private := time.Now(), parse("User-agent: *\nDisallow: /private", "bot")
	for name, c := range map[string]struct {
		old           *file
		fetched, want state
		lifetime      time.Duration
		disallows     bool
	}{
		"the file is missing": {nil, known, known, time.Hour, false},
		"the host has never responded": {
			&file{state: unreachable, retry: 2 * time.Second}, unreachable, unreachable, 4 * time.Second, false,
		},
		"the first response is an error": {nil, failing, failing, 2 * time.Second, false},
		"a failing host stops responding": {
			&file{state: failing, retry: 16 * time.Second}, unreachable, failing, 30 * time.Second, false,
		},
		"the first response is a refusal":       {nil, refused, refused, 30 * time.Second, false},
		"a second refusal shows no more":        {&file{state: refused}, refused, refused, 30 * time.Second, false},
		"a refusal follows a page":              {&file{state: pageServed}, refused, known, 5 * time.Minute, false},
		"an error follows a page":               {&file{state: pageServed}, failing, failing, 2 * time.Second, false},
		"known rules outlast a refusal":         {&file{rules: private}, refused, known, 5 * time.Minute, true},
		"known rules outlast an outage":         {&file{rules: private}, unreachable, known, 30 * time.Second, true},
		"known rules end when the file is gone": {&file{rules: private}, known, known, time.Hour, false},
	} {
		t.Run(name, func(t *testing.T) {
			got := after(c.old, &file{state: c.fetched}, now)
			if got.state != c.want || got.expires.Sub(now) != c.lifetime || got.allows("/private") == c.disallows {
				t.Errorf("got state %d for %v with the rules %v", got.state, got.expires.Sub(now), got.rules)
			}
		})
	}
}
