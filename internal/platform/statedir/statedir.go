// Package statedir locates what epx keeps for a user outside any data directory.
package statedir

import (
	"os"
	"path/filepath"
)

// Path returns the absolute path of name below $XDG_STATE_HOME or ~/.local/state, and creates
// nothing. Unlike $XDG_RUNTIME_DIR and $TMPDIR, that is the same for a job of cron and for a
// terminal.
func Path(name string) (string, error) {
	if base := os.Getenv("XDG_STATE_HOME"); filepath.IsAbs(base) {
		return filepath.Join(base, name), nil
	}

	home, err := os.UserHomeDir()
	if err != nil {
		return "", err
	}
	return filepath.Abs(filepath.Join(home, ".local", "state", name))
}
