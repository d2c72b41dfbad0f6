package importer

import (
	"errors"
	"slices"
	"testing"
	"time"
)

func TestSchedule_SaysWhenAListIsRefreshed(t *testing.T) {
	limited := &statusError{code: 429, retryAfter: 100 * time.Second}
	for _, c := range []struct {
		name  string
		from  schedule
		dead  bool
		lacks bool
		err   error
		// ahead is how far the clock was ahead at the last refresh.
		ahead time.Duration
		// want has the seconds of the refreshes within ten minutes.
		want []int
	}{
		{name: "without --refresh, even if no proxy works", dead: true},
		{name: "at the interval", from: schedule{every: 4 * time.Minute}, want: []int{240, 480}},
		{
			name: "at once if it was saved while the clock was ahead", from: schedule{every: 4 * time.Minute},
			ahead: 2 * time.Hour, want: []int{1, 241, 481},
		},
		{
			name: "ever more rarely while no proxy works", from: schedule{every: time.Hour},
			dead: true, want: []int{15, 30, 60, 120, 240, 480},
		},
		{
			name: "sooner after a failure", from: schedule{every: 400 * time.Second},
			err: errors.New("invalid"), want: []int{400, 415, 445, 505},
		},
		{
			name: "while the last good list is in use", from: schedule{usesCopy: true},
			err: errors.New("down"), want: []int{15, 30, 60, 120, 240, 480},
		},
		{name: "until the last good list is replaced", from: schedule{usesCopy: true}, want: []int{15}},
		{
			name: "not before Retry-After", from: schedule{every: 10 * time.Second},
			err: limited, want: []int{10, 110, 210, 310, 410, 510},
		},
		{
			name: "once for a saved file that is invalid", from: schedule{fileSaved: true},
			lacks: true, err: errors.New("invalid"), want: []int{1},
		},
		{
			name: "again for a file that lacks entries",
			from: schedule{fileSaved: true}, lacks: true, want: []int{1, 6, 11},
		},
	} {
		start := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
		s := c.from
		s.last = start.Add(c.ahead)
		var got []int
		for second := 1; second <= 600; second++ {
			if now := start.Add(time.Duration(second) * time.Second); s.isDue(now, func() bool { return c.dead }) {
				got = append(got, second)
				s.refreshed(now, c.err, c.lacks && len(got) < missesToDrop)
			}
		}

		if !slices.Equal(got, c.want) {
			t.Errorf("%s: refreshed at %v, want %v", c.name, got, c.want)
		}
	}
}
