// Package errno gives the errors of sockets the same names on every system. Constants such as
// syscall.ECONNREFUSED compile on Windows too, but no call returns them there.
package errno

import (
	"errors"
	"syscall"
)

// Of returns the POSIX code of the system's error in err, or 0 if there is none.
func Of(err error) syscall.Errno {
	code, _ := errors.AsType[syscall.Errno](err)
	return posix(code)
}
