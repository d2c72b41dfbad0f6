package http2

// ErrPanic lets a fuzz test see what a Client has recovered from.
var ErrPanic = errPanic
