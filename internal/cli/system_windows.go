package cli

import (
	"errors"
	"os"
	"syscall"
)

// Only epx up needs these, and it does not run on Windows.

func replaceStderr(*os.File) error { return errors.ErrUnsupported }

func ownSession() *syscall.SysProcAttr { return nil }
