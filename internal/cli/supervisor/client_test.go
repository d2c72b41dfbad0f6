package supervisor

import (
	"encoding/gob"
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// A real crawler would make each of these cases wait for minutes.
func TestWait_LimitsTheTimeOfCrawlersThatOutliveTheCommand(t *testing.T) {
	for name, c := range map[string]struct {
		// The crawler ends after lasts, or at the signal endsAt.
		lasts  time.Duration
		endsAt syscall.Signal
		// isStopped says that the user signals epx as the command ends.
		isStopped      bool
		want, cutShort string
	}{
		"it ends by itself": {lasts: time.Minute, want: "1s notice"},
		"it ends at once":   {lasts: noticeDelay / 2},
		"it obeys":          {endsAt: syscall.SIGTERM, want: "1s notice, 2m0s stopping, 2m0s terminated", cutShort: "was stopped"},
		"it does not obey": {
			endsAt: syscall.SIGKILL, want: "1s notice, 2m0s stopping, 2m0s terminated, 4m0s killed", cutShort: "was killed",
		},
		"it obeys the user":         {isStopped: true, lasts: time.Minute, want: "0s terminated"},
		"it does not obey the user": {isStopped: true, endsAt: syscall.SIGKILL, want: "0s terminated, 2m0s killed", cutShort: "was killed"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				own, other := net.Pipe()
				began, events := time.Now(), make(chan string, 8)
				note := func(what any) { events <- fmt.Sprint(time.Since(began), " ", what) }
				go func() {
					orders, reports := gob.NewDecoder(other), gob.NewEncoder(other)
					orders.Decode(new(order))
					reports.Encode(report{Started: &started{PID: 7}})
					reports.Encode(report{Left: &left{Crawlers: []Process{{"scrapy", 8}}}})
					if c.lasts > 0 {
						other.SetReadDeadline(began.Add(c.lasts))
					}
					for o := (order{}); (c.endsAt == 0 || o.Signal != c.endsAt) && orders.Decode(&o) == nil; {
						note(o.Signal)
					}
					reports.Encode(report{Ended: &ended{Code: 3}})
				}()

				s := &Supervisor{control: own, orders: gob.NewEncoder(own), reports: gob.NewDecoder(own)}
				command, _ := s.Starter(Options{
					Patience: 2 * time.Minute, Say: func(string) { note("notice") }, Stopping: func() { note("stopping") },
				})("/bin/sh", []string{"sh"})
				if c.isStopped {
					go command.Signal(syscall.SIGTERM, false)
				}
				code, _ := command.Wait()

				close(events)
				var got []string
				for event := range events {
					got = append(got, event)
				}
				cutShort := s.Result().CutShort
				if strings.Join(got, ", ") != c.want || code != 3 || !strings.HasSuffix(cutShort, c.cutShort) || (cutShort == "") != (c.cutShort == "") {
					t.Errorf("got %q, the code %d and %q", got, code, cutShort)
				}
			})
		})
	}
}
