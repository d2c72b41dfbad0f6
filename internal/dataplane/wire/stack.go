package wire

// GrowStack gives the calling goroutine a stack of 16 KiB in one step. The cost of a step depends on
// the number of frames, so a call near the bottom of the stack is far cheaper than growth on demand.
func GrowStack() { reserveFrame(false) }

// reserveFrame has a large stack frame, which makes the goroutine's stack grow. It is only called
// with false, so that the frame is reserved but not cleared.
//
//go:noinline
func reserveFrame(touch bool) {
	if touch {
		var frame [10 << 10]byte
		keep(frame[:])
	}
}

//go:noinline
func keep([]byte) {}
