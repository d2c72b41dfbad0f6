//go:build linux

package isolation

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"
)

// View says which of the host's directories are replaced inside the namespaces.
type View struct {
	// Cgroups makes the processes join the cgroups from MakeCgroups. Otherwise they see no cgroups,
	// and cannot create any that would outlive them.
	Cgroups bool
	// Tunables maps kernel settings, by their path in /proc/sys, to the values that they appear to
	// have. Writing to them does not affect the kernel.
	Tunables map[string]string
	// Empty lists the directories that are replaced by an empty tmpfs.
	Empty []string
	// Private maps a directory to the one that is mounted over it, which is created if it is
	// missing. If the host lacks the mount point, the host's parent directory stays unchanged.
	// Inside the namespaces, the parent is then replaced by a tmpfs with links to all its entries,
	// and the mount point is created there.
	Private map[string]string
}

// Enter sets up the sandbox from its first process. It joins the cgroups, makes mounts that the
// host cannot see, mounts a new /proc, and sets the hostname.
func Enter(dir string, v View) error {
	name := filepath.Base(dir)
	if v.Cgroups {
		if err := joinCgroups(name); err != nil {
			return err
		}
	}

	// MS_PRIVATE stops mounts from propagating to the host. MS_SHARED then lets them propagate into
	// containers, which the kubelet and runc need.
	for _, propagation := range []uintptr{unix.MS_PRIVATE, unix.MS_SHARED} {
		if err := unix.Mount("", "/", "", unix.MS_REC|propagation, ""); err != nil {
			return fmt.Errorf("changing the propagation of mounts: %w", err)
		}
	}

	if err := unix.Mount("proc", "/proc", "proc", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, ""); err != nil {
		return fmt.Errorf("mounting /proc: %w", err)
	}
	if !v.Cgroups {
		if err := mountOwnSys(); err != nil {
			return err
		}
	}

	if err := fakeTunables(filepath.Join(dir, "sysctl"), v.Tunables); err != nil {
		return err
	}

	for _, folder := range v.Empty {
		if err := mountEmpty(folder); err != nil {
			return err
		}
	}
	if err := mountPrivate(filepath.Join(dir, "host"), v.Private); err != nil {
		return err
	}

	return unix.Sethostname([]byte(name))
}

// mountPrivate mounts the replacement of each directory. If it must replace a parent directory too,
// the host's content of that parent stays visible below originals.
func mountPrivate(originals string, private map[string]string) error {
	folders := slices.Sorted(maps.Keys(private)) // a parent sorts before its subdirectories
	done := map[string]bool{}
	for _, folder := range folders {
		parent := filepath.Dir(folder)
		_, inside := private[parent]
		if info, err := os.Lstat(folder); done[parent] || inside || err == nil && info.IsDir() {
			continue
		}
		done[parent] = true
		if err := relink(parent, filepath.Join(originals, parent), private); err != nil {
			return err
		}
	}

	for _, folder := range folders {
		source := private[folder]
		if err := errors.Join(os.MkdirAll(source, 0o755), mkdir(folder)); err != nil {
			return err
		}
		if err := Bind(source, folder); err != nil {
			return err
		}
	}
	return nil
}

// relink replaces parent with a tmpfs that has links to all its former entries, except the private
// ones.
func relink(parent, originals string, private map[string]string) error {
	if err := os.MkdirAll(originals, 0o755); err != nil {
		return err
	}
	if err := Bind(parent, originals); err != nil {
		return err
	}
	if err := mountEmpty(parent); err != nil {
		return err
	}

	entries, err := os.ReadDir(originals)
	if err != nil {
		return err
	}
	for _, e := range entries {
		path := filepath.Join(parent, e.Name())
		if _, replaced := private[path]; replaced {
			continue
		}
		if err := os.Symlink(filepath.Join(originals, e.Name()), path); err != nil {
			return err
		}
	}
	return nil
}

// mountOwnSys mounts a new /sys. It shows the interfaces of this network namespace, and no cgroups,
// because those are mounted below the host's /sys.
func mountOwnSys() error {
	if err := unix.Unmount("/sys", unix.MNT_DETACH); err != nil {
		return fmt.Errorf("unmounting the host's /sys: %w", err)
	}
	if err := unix.Mount("sysfs", "/sys", "sysfs", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, ""); err != nil {
		return fmt.Errorf("mounting /sys: %w", err)
	}
	return nil
}

func mountEmpty(folder string) error {
	if err := unix.Mount("tmpfs", folder, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, "mode=0755"); err != nil {
		return fmt.Errorf("mounting an empty %s: %w", folder, err)
	}
	return nil
}

// Bind bind-mounts source, which is a directory or a file, at target.
func Bind(source, target string) error {
	if err := unix.Mount(source, target, "", unix.MS_BIND|unix.MS_REC, ""); err != nil {
		return fmt.Errorf("binding %s to %s: %w", source, target, err)
	}
	return nil
}
