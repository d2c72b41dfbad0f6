package host

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/hack/components"
)

// component returns a process that runs on this host. On all hosts but the first, a script first
// mounts the host's directories at the fixed paths.
func (h host) component(program string, args ...string) *components.Process {
	p := &components.Process{Name: program + h.suffix, Path: program, Args: args, Logs: h.logs}
	if h.number > 1 {
		p.Path, p.Args = h.enter(), append([]string{program}, args...)
	}
	return p
}

// enter returns the path of the script that runs a command on this host. The first host has none.
func (h host) enter() string { return filepath.Join(programs, "kvm-on"+h.suffix) }

// writeEnter writes the script that enter names. Each run of it mounts the host's directories in a
// new mount namespace. It uses exec, so the command keeps the PID of the process that was started.
func (h host) writeEnter() error {
	if h.number == 1 {
		return nil
	}

	var script strings.Builder
	fmt.Fprintf(&script, "#!/bin/sh\n# Runs a command as on %s.\nexec unshare --mount --uts sh -euc '\n", h.name())
	folders := h.folders()
	// A parent sorts before its subdirectories.
	for _, folder := range slices.Sorted(maps.Keys(folders)) {
		fmt.Fprintf(&script, "mount --bind %q %q\n", folders[folder], folder)
	}
	fmt.Fprintf(&script, "echo %s >/proc/sys/kernel/hostname\nexec \"$@\"' sh \"$@\"\n", h.name())

	return os.WriteFile(h.enter(), []byte(script.String()), 0o755)
}

// lookPath returns the full path of a program that must be started by it. If the program is not
// found, it returns the name.
func lookPath(program string) string {
	if path, err := exec.LookPath(program); err == nil {
		return path
	}
	return program
}
