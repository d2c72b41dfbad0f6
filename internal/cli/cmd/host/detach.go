package host

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/pflag"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/child"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/importer"
)

// envDetachedFlags carries the flags that can hold a secret to the process that --detach starts,
// whose arguments ps shows for as long as it runs. The flags' own variables would change what --save
// stores. The value has the form of a URL's query.
const envDetachedFlags = "EGRESS_DETACHED_FLAGS"

// splitSecretFlags returns args without the flags that can hold a secret, and the values of those.
func splitSecretFlags(args []string) (rest []string, secrets url.Values) {
	secrets = url.Values{}
	for i := 0; i < len(args); i++ {
		flag, value, hasValue := strings.Cut(args[i], "=")
		name, isFlag := strings.CutPrefix(flag, "--")
		if !isFlag || !slices.Contains([]string{importer.ProxyFlag, importer.ProxiesFlag, notifyURLFlag}, name) {
			rest = append(rest, args[i])
			continue
		}

		if !hasValue && i+1 < len(args) {
			i++
			value = args[i]
		}
		secrets.Add(name, value)
	}
	return rest, secrets
}

// takeSecretFlags sets the flags of envDetachedFlags, and removes that variable, so that no child
// process inherits it.
func takeSecretFlags(flags *pflag.FlagSet) error {
	secrets, _ := url.ParseQuery(os.Getenv(envDetachedFlags)) // startDetached has encoded it.
	for name, values := range secrets {
		for _, value := range values {
			if err := flags.Set(name, value); err != nil {
				return err
			}
		}
	}
	return os.Unsetenv(envDetachedFlags)
}

// startDetached runs this program with args in a session of its own, and relays its progress until
// it is ready or has failed.
func startDetached(
	ctx context.Context, notes io.Writer, dir standalone.Dir, args []string,
) (*standalone.Running, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}

	args, secrets := splitSecretFlags(args)
	process := exec.Command(self, append(args, "--"+detachedFlag, "--data-dir="+string(dir))...) //nolint:gosec,noctx // this program, which outlives the call
	process.Env = append(os.Environ(), envDetachedFlags+"="+secrets.Encode())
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
