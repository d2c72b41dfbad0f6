package eventually_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

type recorder struct{ failure string }

func (*recorder) Helper()                             {}
func (r *recorder) Fatalf(format string, args ...any) { r.failure = fmt.Sprintf(format, args...) }

func TestWaits_FailOnlyAfterTheLimit(t *testing.T) {
	for name, wait := range map[string]func(eventually.T, <-chan time.Time){
		"True": func(r eventually.T, done <-chan time.Time) {
			eventually.True(r, "the result", func() bool { return len(done) > 0 })
		},
		"Succeeds": func(r eventually.T, done <-chan time.Time) {
			eventually.Succeeds(r, "the result", func() error {
				if len(done) == 0 {
					return errors.New("not yet")
				}
				return nil
			})
		},
		"Receive": func(r eventually.T, done <-chan time.Time) { eventually.Receive(r, "the result", done) },
		"Returns": func(r eventually.T, done <-chan time.Time) {
			eventually.Returns(r, "the result", func() { <-done })
		},
	} {
		for after, fails := range map[time.Duration]bool{
			eventually.DefaultLimit - time.Second: false, eventually.DefaultLimit + time.Second: true,
		} {
			synctest.Test(t, func(t *testing.T) {
				done := make(chan time.Time, 1)
				time.AfterFunc(after, func() { done <- time.Now() })
				var r recorder
				wait(&r, done)
				if strings.Contains(r.failure, "the result") != fails {
					t.Errorf("%s with a result after %s: failure %q", name, after, r.failure)
				}
				<-time.After(time.Minute) // lets the goroutine of Returns end
			})
		}
	}
}

func TestPoll_ChecksAgainAfterAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stalled := false
		eventually.True(t, "the second check", func() bool {
			if stalled {
				return true
			}
			stalled = true
			<-time.After(2 * eventually.DefaultLimit)
			return false
		})
	})
}
