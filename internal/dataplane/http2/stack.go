package http2

// growStack gives a new goroutine the stack that it will need. Growing it later, frame by frame, took a tenth of a request's CPU time.
// Callers pass false, so that the frame is reserved but not cleared.
//
//go:noinline
func growStack(touch bool) {
	if touch {
		var frame [10 << 10]byte
		keep(frame[:])
	}
}

//go:noinline
func keep([]byte) {}
