package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// mockFlags replace the default probe URL, which is on the internet, and make epx trust the mock site.
const mockFlags = "--probe-url " + siteURL + probePath + " --site-ca-file ca.pem"

// workspace is a temporary directory in which epx runs.
type workspace struct{ dir, epx string }

// newWorkspace puts the list, the site's CA and the crawler into dir.
func newWorkspace(dir, epx string, m *mocks) (workspace, error) {
	dir, dirErr := filepath.Abs(dir)
	epx, epxErr := filepath.Abs(epx)
	self, selfErr := os.Executable()
	if err := errors.Join(dirErr, epxErr, selfErr); err != nil {
		return workspace{}, err
	}

	w := workspace{dir: dir, epx: epx}
	return w, errors.Join(
		os.WriteFile(w.file("list.txt"), m.list(), 0o600),
		os.WriteFile(w.file("ca.pem"), m.authority, 0o600),
		os.Symlink(self, w.file(crawlerName)),
	)
}

func (w workspace) file(name string) string { return filepath.Join(w.dir, name) }

// command prepares epx with arguments that are separated by spaces. epx gets none of the user's
// variables, so it uses neither the user's proxies nor the user's installation.
func (w workspace) command(ctx context.Context, args string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, w.epx, strings.Fields(args)...)
	cmd.Dir = w.dir
	cmd.Env = []string{"HOME=" + w.dir, "TMPDIR=" + w.dir, "EPX_DATA_DIR=" + w.file("data")}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = 30 * time.Second
	return cmd
}

// show prints a command of epx, and runs it with its output on the terminal.
func (w workspace) show(ctx context.Context, args string) error {
	fmt.Println("$ epx", args)
	cmd := w.command(ctx, args)
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stdout
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("epx %s: %w", cmd.Args[1], err)
	}
	return nil
}
