package retry

import (
	"testing"
)

func TestTiedLink_ReturnsToThePagesExitOnlyForAPlainRefusal(t *testing.T) {
	checkStories(t, map[string]story{
		"which may be chance": {
			page, 4, []played{blocked, chance.mayReturn()}, "verdict, retry returning",
		},
		"which no control has explained": {
			page, 4, []played{blocked, unknown.mayReturn()}, "verdict, retry returning if free",
		},
		"a failed connection does not end the return": {
			page, 4, []played{blocked, chance.mayReturn(), stale}, "verdict, retry returning, retry returning (nobody)",
		},
		"a server error is not about the link": {
			page, 4, []played{serverError, chance.mayReturn()}, "verdict, retry in 250ms",
		},
		"nor is a stated end": {
			page, 4, []played{blockedForNow, chance.mayReturn()}, "verdict, retry in 250ms",
		},
		"nor a challenge": {
			page, 4, []played{challenged, chance.mayReturn()}, "verdict, retry in 250ms",
		},
	})
}
