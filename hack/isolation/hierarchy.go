//go:build linux

package isolation

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// hierarchy is a mounted cgroup hierarchy. Cgroup v1 has one for each controller, and v2 has one
// for all.
type hierarchy struct {
	path string
	v2   bool
}

// hierarchies returns the cgroup hierarchies that are mounted on this host.
func hierarchies() []hierarchy {
	data, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return nil
	}
	return parseHierarchies(string(data))
}

// parseHierarchies finds the cgroup hierarchies in the content of /proc/self/mountinfo.
func parseHierarchies(mountinfo string) []hierarchy {
	var hs []hierarchy
	for line := range strings.Lines(mountinfo) {
		// 36 35 98:0 /root /mount/point options optional… - type source options
		before, after, ok := strings.Cut(line, " - ")
		fields := strings.Fields(before)
		if !ok || len(fields) < 5 {
			continue
		}

		kind, _, _ := strings.Cut(after, " ")
		h := hierarchy{path: fields[4], v2: kind == "cgroup2"}
		// Ignore further mounts of the same hierarchy, such as one in a user's directory.
		if (kind == "cgroup" || h.v2) && strings.HasPrefix(h.path, "/sys/fs/cgroup") && !slices.Contains(hs, h) {
			hs = append(hs, h)
		}
	}
	return hs
}

// create creates the sandbox's cgroups in this hierarchy.
func (h hierarchy) create(name string) error {
	dir := filepath.Join(h.path, name)
	if h.v2 {
		if err := delegate(h.path); err != nil {
			return err
		}
	}

	if err := mkdir(dir); err != nil {
		return err
	}
	if h.v2 {
		if err := delegate(dir); err != nil {
			return err
		}
	}

	if err := inheritCPUs(dir); err != nil {
		return err
	}

	if err := mkdir(filepath.Join(dir, hostCgroup)); err != nil {
		return err
	}
	return inheritCPUs(filepath.Join(dir, hostCgroup))
}

func mkdir(dir string) error {
	if err := os.Mkdir(dir, 0o755); err != nil && !errors.Is(err, os.ErrExist) {
		return err
	}
	return nil
}

// inheritCPUs copies the CPUs and memory nodes of the parent cgroup. In cgroup v1, a new cpuset has
// none, and therefore accepts no process. In any other hierarchy, inheritCPUs does nothing.
func inheritCPUs(dir string) error {
	for _, file := range []string{"cpuset.cpus", "cpuset.mems"} {
		inherited, err := os.ReadFile(filepath.Join(filepath.Dir(dir), file))
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}

		if len(bytes.TrimSpace(inherited)) == 0 {
			continue // in cgroup v2, an empty value is inherited automatically
		}
		if err := os.WriteFile(filepath.Join(dir, file), inherited, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// delegate enables all controllers of a v2 cgroup for its children.
func delegate(dir string) error {
	available, err := os.ReadFile(filepath.Join(dir, "cgroup.controllers"))
	if err != nil {
		return err
	}
	file := filepath.Join(dir, "cgroup.subtree_control")
	enabled, err := os.ReadFile(file)
	if err != nil {
		return err
	}

	for controller := range strings.FieldsSeq(string(available)) {
		if slices.Contains(strings.Fields(string(enabled)), controller) {
			continue
		}
		err := os.WriteFile(file, []byte("+"+controller), 0)
		if errors.Is(err, unix.EBUSY) {
			return fmt.Errorf("%s has processes of its own, so no cgroup below it gets a controller (in a container, run it with the host's cgroup namespace)", dir)
		}
		if err != nil {
			return fmt.Errorf("enabling %s in %s: %w", controller, file, err)
		}
	}
	return nil
}
