//go:build unix

package child

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
)

// watchdogScript reads a process ID, and terminates that process when its own input ends.
const watchdogScript = `read -r pid || exit; read -r _; kill -s TERM "$pid"`

// startChild starts the command. Until finished is called, the command gets SIGTERM if this process
// is killed, because each of its remaining requests would fail. A shell sends that signal, and the
// command also runs if there is none. The parent-death signal of Linux would be repeated as the
// threads of this process end, and many crawlers lose their output on a second SIGTERM.
func startChild(child *exec.Cmd) (finished func(), err error) {
	watchdog := exec.Command("/bin/sh", "-c", watchdogScript) //nolint:noctx // it must outlive this process
	watchdog.Env = []string{}
	watchdog.SysProcAttr = OwnSession()
	input, err := watchdog.StdinPipe()
	if err != nil || watchdog.Start() != nil {
		return func() {}, child.Start()
	}

	finished = func() {
		_ = watchdog.Process.Kill()
		_ = watchdog.Wait()
	}
	if err := child.Start(); err != nil {
		finished()
		return nil, err
	}
	fmt.Fprintln(input, child.Process.Pid)
	return finished, nil
}

func (c ownChild) Signal(s os.Signal, hasReachedGroup bool) {
	// A command can leave the group, as timeout and setsid do.
	if group, err := syscall.Getpgid(c.cmd.Process.Pid); !hasReachedGroup || err == nil && group != syscall.Getpgrp() {
		_ = c.cmd.Process.Signal(s) // It may just have ended.
	}
}
