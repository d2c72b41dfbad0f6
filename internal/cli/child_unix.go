//go:build unix

package cli

import "os/exec"

// prepareChild has work to do only on Windows.
func prepareChild(*exec.Cmd) (finished func(), err error) { return func() {}, nil }
