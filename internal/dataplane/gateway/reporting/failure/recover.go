package failure

import (
	"fmt"
	"runtime/debug"

	"github.com/go-logr/logr"
)

// Recover recovers from a panic and logs it, because a panic that one site's bytes trigger must not
// end the process. It must be deferred directly.
func Recover(log logr.Logger, activity string) {
	if v := recover(); v != nil {
		log.Error(nil, "panic while serving a connection", "activity", activity,
			"panic", fmt.Sprintf("%T", v), "stack", string(debug.Stack()))
	}
}
