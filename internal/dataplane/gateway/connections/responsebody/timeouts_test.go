package responsebody

import (
	"testing"
	"time"

	"k8s.io/utils/clock"
)

func TestHoldLeft_CrossesNoUsualTimeout(t *testing.T) {
	for waited, want := range map[int]float64{0: 8, 5: 3, 9: -1, 11: 2.5, 14: -0.5, 31: 8, 100: 8} {
		if got := new(Timeouts{clock: clock.RealClock{}}).HoldLeft("team",
			time.Duration(waited)*time.Second).Seconds(); got != want {
			t.Errorf("after %d seconds, the hold lasts %v seconds, want %v", waited, got, want)
		}
	}
}
