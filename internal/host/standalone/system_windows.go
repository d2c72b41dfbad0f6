package standalone

import (
	"errors"
	"os"
	"syscall"
)

// epx uses no data directory on Windows. These declarations only let the package compile there.

const skipDrainsSignal = syscall.Signal(0)

func kill(int, syscall.Signal) error { return errors.ErrUnsupported }

func ownerOf(os.FileInfo) int { return os.Geteuid() }

func tryFlock(*os.File) error { return errors.ErrUnsupported }

func childAttributes() *syscall.SysProcAttr { return nil }

// CheckSpace passes, as for every disk that cannot be examined.
func (Dir) CheckSpace() error { return nil }

// CheckSpaceToServe passes too.
func (Dir) CheckSpaceToServe() error { return nil }

// Init returns [errors.ErrUnsupported].
func Init(Dir, []string) (code int, err error) { return 0, errors.ErrUnsupported }

func (Dir) keepContainer() {}
