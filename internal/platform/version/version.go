// Package version says from which sources a program of this module was built.
package version

import (
	"fmt"
	"runtime"
	"runtime/debug"
)

// version, revision and date are set by the linker in releases, and never change. date is the
// commit's date in RFC 3339 format. Without them, a program reports Go's build information.
var version, revision, date string

const unknown = "unknown"

// Text returns the program's version, without its commit or date.
func Text() string {
	if version != "" {
		return version
	}
	if info, ok := debug.ReadBuildInfo(); ok && info.Main.Version != "" {
		return info.Main.Version
	}
	return unknown
}

// Commit returns the commit that the program was built from.
func Commit() string { return linked(revision, "vcs.revision") }

// Line returns the line that the program prints for --version.
func Line(program string) string {
	return fmt.Sprintf("%s %s, commit %s of %s, %s %s/%s",
		program, Text(), Commit(), linked(date, "vcs.time"), runtime.Version(), runtime.GOOS, runtime.GOARCH)
}

// linked returns value if the linker has set it, and otherwise the setting key of Go's build
// information.
func linked(value, key string) string {
	if value != "" {
		return value
	}

	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == key {
				return s.Value
			}
		}
	}
	return unknown
}
