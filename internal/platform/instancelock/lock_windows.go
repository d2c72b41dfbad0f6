package instancelock

import (
	"errors"
	"os"
)

// Nothing takes these locks on Windows. These declarations only let epx compile there.

// ErrHeld says that another process holds the lock.
var ErrHeld = errors.New("state file is locked by another process")

// Holder returns [errors.ErrUnsupported].
func Holder(*os.File) (pid int, held bool, err error) { return 0, false, errors.ErrUnsupported }

// TryTake returns [errors.ErrUnsupported].
func TryTake(*os.File) (release func() error, err error) { return nil, errors.ErrUnsupported }
