package job

import (
	"cmp"

	"github.com/gofrs/flock"
)

// tryLock takes a lock for this process alone, because Windows ends the command along with a killed epx.
func tryLock(path string) (unlock func(), _ error) {
	lock := flock.New(path)
	if isLocked, err := lock.TryLock(); !isLocked {
		return nil, cmp.Or(err, ErrRunning)
	}
	return func() { _ = lock.Close() }, nil // The file has no content.
}
