package server

import (
	"fmt"
	"net/http"
	"runtime"
	"runtime/debug"

	"github.com/go-logr/logr"
)

// recoverPanic must be deferred. It turns a panic into status 500 without telling the client why,
// or closes the connection if the response has begun.
func recoverPanic(x *exchange, log logr.Logger) {
	v := recover()
	if v == nil {
		return
	}
	if v == http.ErrAbortHandler { // net/http recognizes this value and aborts the response
		panic(v)
	}

	log.Error(nil, "panic in an HTTP handler", "route", x.route, "panic", panicText(v), "stack", string(debug.Stack()))
	if x.status != 0 {
		panic(http.ErrAbortHandler)
	}
	x.fail(&apiError{http.StatusInternalServerError, "internal", "internal error"})
}

// panicText describes a panic for the log. For a value that is not a runtime error it returns only
// the type, because the text may contain data from the request.
func panicText(v any) string {
	if err, ok := v.(runtime.Error); ok {
		return err.Error()
	}
	return fmt.Sprintf("%T", v)
}
