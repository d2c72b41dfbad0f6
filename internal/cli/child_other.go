//go:build !linux && !windows

package cli

import "os/exec"

// prepareChild has work to do only on Linux and Windows.
func prepareChild(*exec.Cmd) (finished func(), err error) { return func() {}, nil }
