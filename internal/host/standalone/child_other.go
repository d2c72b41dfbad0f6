//go:build unix && !linux

package standalone

import "syscall"

// childAttributes keep the terminal's Ctrl-C from a child. Only Linux can also end it when the
// supervisor is killed.
func childAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
