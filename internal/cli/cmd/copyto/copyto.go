// Package copyto implements epx copy-to.
package copyto

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
)

// New returns the command epx copy-to.
func New(f *factory.Factory) *cobra.Command {
	return &cobra.Command{
		Use:   "copy-to DIRECTORY",
		Short: "Copy epx into a directory, for a crawler's Pod",
		Long: `Copy this program into a directory. An init container can thus give epx to a
crawler's container, although the operator's image has no cp.`,
		Example: `  epx copy-to /epx`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return errors.New("name one directory, as in epx copy-to /epx")
			}
			return nil
		},
		RunE: func(_ *cobra.Command, args []string) error { return run(f, args[0]) },
	}
}

func run(f *factory.Factory, dir string) error {
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		return exit.Usagef("%s is not a directory; in a Pod, mount an emptyDir volume there", dir)
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}

	path := filepath.Join(dir, filepath.Base(self))
	if err := copyProgram(self, path); err != nil {
		return fmt.Errorf("copying epx to %s: %w", dir, err)
	}
	return f.Print(map[string]string{"path": path}, func() { fmt.Fprintf(f.Out, "Copied epx to %s.\n", path) })
}

// copyProgram replaces to by a rename, so that it can be a running program, or from itself. It
// streams the file, because an init container has little memory.
func copyProgram(from, to string) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close() //nolint:errcheck // only read

	partial, err := os.CreateTemp(filepath.Dir(to), ".epx-")
	if err != nil {
		return err
	}
	defer os.Remove(partial.Name()) //nolint:errcheck // it is gone after the rename

	// The crawler's container may run as another user.
	_, err = io.Copy(partial, source)
	if err := errors.Join(err, partial.Chmod(0o755), partial.Close()); err != nil {
		return err
	}
	return os.Rename(partial.Name(), to)
}
