package pushback_test

import (
	"fmt"
	"testing"
	"time"
)

func TestACrawlDelayHoldsAcrossGatewaysAlsoWhileExitsAreBanned(t *testing.T) {
	simulate(t, func(s *setup) check {
		s.robots = "User-agent: *\nCrawl-delay: 2\nDisallow: /page/*7$\n"
		s.gateways = 2
		s.pages = 100
		patient(s)
		var last time.Time
		closest, disallowed := time.Hour, 0
		s.model = either(func(v *visit) *rejection {
			closest = min(closest, v.now.Sub(last))
			last = v.now
			if oneInTen(v.page()) {
				disallowed++
			}
			return nil
		}, quota(15, challenge))
		return func(r *result) error {
			const rounding = time.Millisecond // of the turns in the operator's messages
			if closest < 2*time.Second-rounding || disallowed > 0 || r.delivered != 90 {
				return fmt.Errorf("two requests were %v apart, and %d were disallowed", closest, disallowed)
			}
			return nil
		}
	})
}
