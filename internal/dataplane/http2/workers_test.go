package http2

import (
	"testing"
	"testing/synctest"
	"time"
)

// The test does not call Stop, so synctest fails it if a worker is left.
func TestIdleWorkersEndAfterEachBurst(t *testing.T) {
	synctest.Test(t, func(*testing.T) {
		var w Workers
		for range 2 {
			for range 20 {
				w.start(func() { <-time.After(time.Second) })
			}
			<-time.After(time.Minute)
		}
	})
}
