package child

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/windows"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/through"
)

// startChild adapts a command to Windows and starts it. Until finished is called, killing this
// process also kills the command.
func startChild(child *exec.Cmd) (finished func(), err error) {
	if through.IsBatchFile(child.Path) {
		line, err := through.BatchCommandLine(filepath.Clean(child.Path), child.Args[1:])
		if err != nil {
			return nil, err
		}

		system, err := windows.GetSystemDirectory()
		if err != nil {
			return nil, err
		}
		child.Path = filepath.Join(system, "cmd.exe")
		child.SysProcAttr = &syscall.SysProcAttr{CmdLine: line}
	}

	untie := tieChildren()
	if err := child.Start(); err != nil {
		untie()
		return nil, err
	}
	return untie, nil
}

func (c ownChild) Signal(os.Signal, bool) {
	_ = c.cmd.Process.Kill() // It may just have ended.
}

// tieChildren puts this process into a job, which later children inherit and which Windows kills
// when this process ends. After untie, what the command has left in the background keeps running,
// as on other systems. The command also runs if Windows denies the job.
func tieChildren() (untie func()) {
	job, err := windows.CreateJobObject(nil, nil)
	if err != nil {
		return func() {}
	}

	limit := func(flags uint32) {
		info := new(windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION)
		var pinner runtime.Pinner // The call takes the address as a number, so it must not move.
		pinner.Pin(info)
		defer pinner.Unpin()
		info.BasicLimitInformation.LimitFlags = flags | windows.JOB_OBJECT_LIMIT_BREAKAWAY_OK
		_, _ = windows.SetInformationJobObject(job, windows.JobObjectExtendedLimitInformation,
			uintptr(unsafe.Pointer(info)), uint32(unsafe.Sizeof(*info)))
	}
	limit(windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE)
	_ = windows.AssignProcessToJobObject(job, windows.CurrentProcess())
	return func() { limit(0) }
}

// Init fails, because no program is the first process on Windows.
func Init([]string) error { return errors.ErrUnsupported }
