//go:build linux

package isolation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"
	"k8s.io/apimachinery/pkg/util/wait"
)

// A sandbox's processes are in the cgroup <name>/host. In cgroup v2, <name> must have no processes of
// its own if its children are to have controllers, and the kubelet creates such children for the Pods.
const hostCgroup = "host"

// MakeCgroups creates the sandbox's cgroups in every hierarchy. Call it just before Start, because
// nothing marks the cgroups as in use until they have a process.
func (r *Sandbox) MakeCgroups() error {
	hs := hierarchies()
	if len(hs) == 0 {
		return errors.New("no cgroup hierarchy is mounted")
	}

	for _, h := range hs {
		if err := h.create(r.Name); err != nil {
			return fmt.Errorf("cgroup hierarchy %s: %w", h.path, err)
		}
	}
	return nil
}

// joinCgroups moves the calling process, and thus its future children, into the sandbox's cgroups.
func joinCgroups(name string) error {
	for _, h := range hierarchies() {
		procs := filepath.Join(h.path, name, hostCgroup, "cgroup.procs")
		// 0 stands for the writing process, whatever its PID is in any namespace.
		if err := os.WriteFile(procs, []byte("0"), 0); err != nil {
			return fmt.Errorf("joining a cgroup: %w", err)
		}
	}
	return nil
}

// removeCgroups removes the sandbox's cgroups from every hierarchy. It waits up to ten seconds for
// processes that are still exiting.
func removeCgroups(name string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()

	for _, h := range hierarchies() {
		dir := filepath.Join(h.path, name)
		var last error
		err := wait.PollUntilContextCancel(ctx, 50*time.Millisecond, true, func(context.Context) (bool, error) {
			last = removeTree(dir)
			return last == nil, nil
		})
		if err != nil {
			return fmt.Errorf("removing cgroup %s: %w", dir, last)
		}
	}
	return nil
}

// removeTree removes a cgroup and its descendants, deepest first. Only an empty cgroup can be
// removed, and its files cannot be deleted.
func removeTree(dir string) error {
	var dirs []string
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err == nil && d.IsDir() {
			dirs = append(dirs, path)
		}
		return err
	})
	if err != nil {
		return err
	}

	slices.Reverse(dirs)
	for _, d := range dirs {
		if err := unix.Rmdir(d); err != nil && !errors.Is(err, unix.ENOENT) {
			return fmt.Errorf("%s: %w", d, err)
		}
	}
	return nil
}

// populated reports whether the cgroup or one of its descendants has a process.
func (h hierarchy) populated(name string) bool {
	found := false
	_ = filepath.WalkDir(filepath.Join(h.path, name), func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Name() == "cgroup.procs" {
			data, _ := os.ReadFile(path)
			found = found || len(bytes.TrimSpace(data)) > 0
		}
		return nil
	})
	return found
}
