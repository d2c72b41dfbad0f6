package server

import (
	"fmt"
	"net/http"
	"runtime"
	"runtime/debug"

	"github.com/go-logr/logr"
)

// recoverPanic must be deferred. It turns a panic into status 500 without telling the client why, or closes the connection if
// the response has begun.
func recoverPanic(x *exchange, log logr.Logger) {
	v := recover()
	if v == nil {
		return
	}
	if v == http.ErrAbortHandler { // the value itself is the signal
		panic(v)
	}
	log.Error(nil, "panic in an HTTP handler", "route", x.route, "panic", panicText(v), "stack", string(debug.Stack()))
	if x.status != 0 {
		panic(http.ErrAbortHandler)
	}
	x.fail(&apiError{http.StatusInternalServerError, "internal", "internal error"})
}

// panicText names a panic. The text of a value that is not the runtime's own may hold what the request carried.
func panicText(v any) string {
	if err, ok := v.(runtime.Error); ok {
		return err.Error()
	}
	return fmt.Sprintf("%T", v)
}
