//go:build linux

package isolation

import (
	"errors"
	"os"
	"path/filepath"
)

// fakeTunables mounts files from dir over the kernel settings in /proc/sys. A reader sees the value
// that it wants, and a write does not affect the kernel. The files are on a separate filesystem,
// because a kubelet would otherwise mistake their mounts for mount points of the sandbox's filesystem.
func fakeTunables(dir string, tunables map[string]string) error {
	if len(tunables) == 0 {
		return nil
	}

	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	if err := mountEmpty(dir); err != nil {
		return err
	}

	for name, value := range tunables {
		file := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(file, []byte(value+"\n"), 0o644); err != nil {
			return err
		}

		target := filepath.Join("/proc/sys", name)
		if _, err := os.Stat(target); errors.Is(err, os.ErrNotExist) {
			continue // this kernel lacks the setting
		}
		if err := Bind(file, target); err != nil {
			return err
		}
	}
	return nil
}
