package host

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/child"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/listflags"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
)

// startDetached runs this program with args in a session of its own, and relays its progress until
// it is ready or has failed.
func startDetached(
	ctx context.Context, notes io.Writer, dir standalone.Dir, args []string,
) (*standalone.Running, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}

	args, variables := listflags.MoveProxyToEnvironment(args)
	process := exec.Command(self, append(args, "--"+detachedFlag, "--data-dir="+string(dir))...) //nolint:gosec,noctx // this program, which outlives the call
	process.Env = append(os.Environ(), variables...)
	process.SysProcAttr = child.OwnSession()
	progress, err := process.StderrPipe()
	if err != nil {
		return nil, err
	}
	if err := process.Start(); err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = process.Process.Signal(syscall.SIGTERM) })()

	_, _ = io.Copy(notes, progress)
	if up, err := dir.Running(); err == nil && up.PID == process.Process.Pid && ctx.Err() == nil {
		return up, nil
	}
	if err := process.Wait(); process.ProcessState.ExitCode() <= 0 {
		return nil, errors.Join(fmt.Errorf("%s stopped before it was ready", dir.Command()), err, ctx.Err())
	}
	return nil, exit.Silent(process.ProcessState.ExitCode()) // It has printed the reason.
}

// logToFile replaces standard error, whose end tells the waiting parent that the start has succeeded.
func logToFile(dir standalone.Dir) error {
	f, err := os.OpenFile(filepath.Join(dir.Logs(), "epx.log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(child.ReplaceStderr(f), f.Close())
}
