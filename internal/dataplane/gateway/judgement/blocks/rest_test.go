package blocks

import (
	"testing"
	"time"
)

func TestEachRestIsFourTimesAsLongUpToAnHour(t *testing.T) {
	var r rest
	now := epoch
	for _, want := range []time.Duration{time.Minute, 4 * time.Minute, 16 * time.Minute, time.Hour, time.Hour} {
		r = r.next(now)
		if got := r.ends.Sub(now); got != want {
			t.Errorf("rest %d lasts %v, want %v", r.count, got, want)
		}
		if again := r.next(now.Add(time.Second)); again != r {
			t.Errorf("a second refusal right after the first has changed %+v to %+v", r, again)
		}
		now = r.ends
	}
}
