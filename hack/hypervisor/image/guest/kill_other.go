//go:build !linux

package guest

import "os/exec"

func killWithParent(*exec.Cmd) {}
