package catch

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// CheckCommand returns an error that says why a command would not work under a Catcher. Without
// CAP_SYS_ADMIN, the filter keeps a command from gaining privileges.
func CheckCommand(name string) error {
	path, _ := exec.LookPath(name) // A missing command fails when it is started.
	target, _ := filepath.EvalSymlinks(path)
	// The commands of a snap are links to the program snap, which starts a setuid helper.
	if filepath.Base(target) == "snap" || strings.HasPrefix(path, "/snap/bin/") {
		return errors.New("the command is a snap")
	}
	if info, err := os.Stat(path); err == nil && info.Mode()&(fs.ModeSetuid|fs.ModeSetgid) != 0 {
		return errors.New("the command is setuid or setgid")
	}
	return nil
}
