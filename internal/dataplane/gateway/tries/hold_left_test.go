package tries

import (
	"testing"
	"time"
)

func TestHoldLeft_CrossesNoUsualTimeout(t *testing.T) {
	for waited, want := range map[int]float64{0: 8, 5: 3, 9: -1, 11: 2.5, 14: -0.5, 31: 8, 100: 8} {
		if got := HoldLeft(8*time.Second, time.Duration(waited)*time.Second).Seconds(); got != want {
			t.Errorf("after %d seconds, the hold lasts %v seconds, want %v", waited, got, want)
		}
	}
}
