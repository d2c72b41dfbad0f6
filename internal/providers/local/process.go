package local

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

// maxReport is the maximum number of bytes to read from the pipe on which a process reports the
// result of its startup.
const maxReport = 1024

// start runs the proxy process of r and waits until it listens and has locked its state file. If
// the process is not ready before ctx ends, start kills it.
func (p *Provider) start(ctx context.Context, r record) error {
	log, err := p.folder.OpenFile(r.Name+logSuffix, os.O_CREATE|os.O_TRUNC|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close() //nolint:errcheck // only the child process writes to the log
	ready, child, err := os.Pipe()
	if err != nil {
		return err
	}
	defer ready.Close() //nolint:errcheck // this end of the pipe is only read

	// CommandContext is not used, because the process must outlive this call and the operator.
	cmd := exec.Command(p.config.Binary, p.arguments(r)...) //nolint:gosec,noctx // the binary comes from the operator's configuration, and the process outlives ctx
	cmd.Dir, cmd.Env = p.dir, []string{}                    // The proxy must not inherit the operator's environment.
	cmd.Stdout, cmd.Stderr, cmd.ExtraFiles = log, log, []*os.File{child}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	err = cmd.Start()
	_ = child.Close()
	if err != nil {
		return fmt.Errorf("starting %s: %w", p.config.Binary, err)
	}
	ended := make(chan struct{})
	go func() { // Reap the child whenever it exits, so that it does not become a zombie.
		_ = cmd.Wait()
		close(ended)
	}()
	p.step("started")
	if err := waitReady(ctx, ready); err != nil {
		_ = cmd.Process.Kill()
		<-ended
		if errors.Is(err, io.EOF) {
			err = fmt.Errorf("the process exited before it started listening: %s", cmd.ProcessState)
		}
		return err
	}
	return nil
}

func (p *Provider) arguments(r record) []string {
	args := []string{
		"--listen=" + net.JoinHostPort(r.Listen.String(), strconv.Itoa(int(r.Port))),
		"--exit-address=" + r.Exit.String(),
		stateFlag + filepath.Join(p.dir, r.Name+recordSuffix),
		"--ready-fd=3", // The first entry of cmd.ExtraFiles becomes descriptor 3.
		"--shutdown-grace=1s",
	}
	if r.Authenticated {
		args = append(args, "--auth-file="+filepath.Join(p.dir, r.Name+authSuffix))
	}
	if r.Encrypted {
		args = append(args, "--tls-file="+filepath.Join(p.dir, r.Name+tlsSuffix))
	}
	if len(p.config.AllowClients) > 0 {
		args = append(args, "--allow-clients="+join(p.config.AllowClients))
	}
	if len(p.config.AllowDestinations) > 0 {
		args = append(args, "--allow-destinations="+join(p.config.AllowDestinations))
	}
	return args
}

// waitReady reads the line in which the process reports "ready" or a startup error. It returns
// io.EOF if the process closes the pipe without writing anything.
func waitReady(ctx context.Context, ready *os.File) error {
	stop := context.AfterFunc(ctx, func() { _ = ready.Close() })
	defer stop()

	line, err := bufio.NewReader(io.LimitReader(ready, maxReport)).ReadString('\n')
	line = strings.TrimSpace(line)
	switch {
	case line == "ready":
		return nil
	case line != "":
		return errors.New(strings.ToValidUTF8(strings.TrimPrefix(line, "error: "), "?"))
	case ctx.Err() != nil:
		return fmt.Errorf("the process did not start listening in time: %w", ctx.Err())
	}
	return err
}

func join(networks []netip.Prefix) string {
	texts := make([]string, len(networks))
	for i, n := range networks {
		texts[i] = n.String()
	}
	return strings.Join(texts, ",")
}
