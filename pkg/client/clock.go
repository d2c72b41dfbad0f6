package client

import "time"

// clock abstracts time, so that tests need not wait. The timeouts of individual HTTP requests do
// not use it, because network I/O always runs in real time.
type clock interface {
	Now() time.Time
	NewTimer(d time.Duration) timer
	// AfterFunc calls f in its own goroutine after d. The returned function cancels the call.
	AfterFunc(d time.Duration, f func()) (stop func() bool)
}

// timer is an alias so that test/client can implement clock.
type timer = interface {
	C() <-chan time.Time
	Stop() bool
}

type wallClock struct{}

func (wallClock) Now() time.Time { return time.Now() }

func (wallClock) NewTimer(d time.Duration) timer { return wallTimer{time.NewTimer(d)} }

func (wallClock) AfterFunc(d time.Duration, f func()) func() bool { return time.AfterFunc(d, f).Stop }

type wallTimer struct{ *time.Timer }

func (t wallTimer) C() <-chan time.Time { return t.Timer.C }
