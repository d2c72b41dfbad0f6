package child

import (
	"errors"
	"os"
	"syscall"
)

// ReplaceStderr fails, because epx does not detach on Windows.
func ReplaceStderr(*os.File) error { return errors.ErrUnsupported }

// OwnSession returns nil, because epx does not detach on Windows.
func OwnSession() *syscall.SysProcAttr { return nil }
