// Package needs reports which prerequisites of a program in hack/ are missing on this host.
package needs

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// Need is a required program and the Debian package that provides it. If Program is an absolute
// path, it can be any file.
type Need struct{ Program, Package string }

// Missing returns one line that names the missing programs of wanted, their packages, and the
// script that installs them. It returns "" if nothing is missing.
func Missing(wanted []Need, installer string) string {
	return missing(wanted, installer, installed)
}

// installed reports whether a program is in PATH or, for an absolute path, whether that file exists.
func installed(program string) bool {
	if filepath.IsAbs(program) {
		info, err := os.Stat(program)
		return err == nil && info.Mode().IsRegular()
	}
	_, err := exec.LookPath(program)
	return err == nil
}

func missing(wanted []Need, installer string, installed func(program string) bool) string {
	var programs, packages []string
	for _, n := range wanted {
		if installed(n.Program) {
			continue
		}
		programs = append(programs, n.Program)
		if !slices.Contains(packages, n.Package) {
			packages = append(packages, n.Package)
		}
	}

	if len(programs) == 0 {
		return ""
	}
	return fmt.Sprintf("missing: %s; %s installs them (Debian: %s)", strings.Join(programs, ", "), installer, strings.Join(packages, ", "))
}

// ForSandbox returns one line that says why this process cannot create a sandbox (see
// hack/isolation). It returns "" if it can.
func ForSandbox() string {
	if os.Geteuid() != 0 {
		return "this takes root: namespaces, mounts and, for clusters, cgroups are made"
	}
	// Inside the sandbox, other directories are mounted over these.
	for _, hidden := range []string{"/run", "/var/run", "/var/lib", "/var/log", "/var/cache"} {
		if strings.HasPrefix(filepath.Clean(os.TempDir())+"/", hidden+"/") {
			return fmt.Sprintf("TMPDIR=%s cannot be below %s", os.TempDir(), hidden)
		}
	}
	return ""
}

// CompletePath adds the sbin directories to PATH, for this process and its children. Not every root
// shell has them in its PATH.
func CompletePath() {
	path := filepath.SplitList(os.Getenv("PATH"))
	for _, dir := range []string{"/usr/local/sbin", "/usr/sbin", "/sbin"} {
		if !slices.Contains(path, dir) {
			path = append(path, dir)
		}
	}
	_ = os.Setenv("PATH", strings.Join(path, string(filepath.ListSeparator)))
}
