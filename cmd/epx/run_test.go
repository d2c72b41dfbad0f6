//go:build linux

package main

import (
	"bufio"
	"io"
	"net"
	"net/url"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
)

const unusedGateway = "without using the gateway"

func runForwardHidesCredentials(u *user) {
	temporary := u.t.TempDir()
	u = u.in(u.t, "TMPDIR="+temporary)
	gateway, err := url.Parse(u.epx("url"))
	if err != nil {
		u.t.Fatal(err)
	}
	password, _ := gateway.User.Password()
	r := u.run("", "run", "--forward", "--inspect", "sh", "-c", `echo $https_proxy; env; ls "$TMPDIR"/*; exit 7`)
	if r.code != 7 || strings.Contains(r.stdout, password) ||
		!strings.Contains(r.stdout, "\nepx-trust.p12\n") || !strings.Contains(r.stderr, unusedGateway) {
		u.t.Errorf("want the exit code 7, no password, a trust store and a notice: %+v", r)
	}
	if left, _ := os.ReadDir(temporary); len(left) > 0 {
		u.t.Errorf("these files were left: %v", left)
	}
	port, _, _ := strings.Cut(strings.TrimPrefix(r.stdout, "http://"), "\n")
	if _, _, err := net.SplitHostPort(port); err != nil || port == gateway.Host {
		u.t.Errorf("the proxy is %q, want a port of its own", port)
	}

	r = u.run("", "run", "--forward", "--pool", "de", "curl", "-sS", "--noproxy", "", u.origin)
	if !strings.HasPrefix(r.stdout, "127.0.81.") || r.stderr != "" {
		u.t.Errorf("want an exit's address and no notice: %+v", r)
	}
	if r := u.run("", "run", "--forward", "no-such-program"); r.code != 127 ||
		strings.Contains(r.stderr, unusedGateway) {
		u.t.Errorf("want only the error of a missing program: %+v", r)
	}
}

// runForwardPassesSignals signals only epx, as a supervisor does. The command still has the port
// while it handles the signal.
func runForwardPassesSignals(u *user) {
	const script = `trap 'kill $!; curl -sS --noproxy "" "$0"; exit 9' INT TERM HUP QUIT USR1 USR2; sleep 60 >&- & echo ready; wait`
	// Under nohup, epx would inherit an ignored SIGHUP, unless this process handles it.
	if signal.Ignored(syscall.SIGHUP) {
		signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	}

	for _, sent := range []syscall.Signal{
		syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2,
	} {
		cmd := u.command("run", "--forward", "--pool", "de", "sh", "-c", script, u.origin)
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
		stdout, err := cmd.StdoutPipe()
		if err != nil || cmd.Start() != nil {
			u.t.Fatal("epx run did not start", err)
		}

		output := bufio.NewReader(stdout)
		_, _ = output.ReadString('\n')
		_ = cmd.Process.Signal(sent)
		exit, _ := io.ReadAll(io.LimitReader(output, int64(len("127.0.81."))))
		_ = cmd.Wait()
		if code := cmd.ProcessState.ExitCode(); code != 9 || string(exit) != "127.0.81." {
			u.t.Errorf("after %v, the exit code is %d and the output %q", sent, code, exit)
		}
	}
}

func runWarnsOfAnOldNode(u *user) {
	node := filepath.Join(u.t.TempDir(), "node")
	// A file that this process writes cannot be run while a fork of another test holds it open.
	if err := exec.Command("sh", "-c",
		`printf '#!/bin/sh\necho $VERSION\n' >"$0" && chmod +x "$0"`, node).Run(); err != nil {
		u.t.Fatal(err)
	}

	for version, warned := range map[string]bool{
		"v20.20.2": true, "v22.20.0": true, "v22.21.0": false, "v23.11.0": true,
		"v24.4.1": true, "v24.5.0": false, "v26.0.0": false, "other": false,
	} {
		r := u.in(u.t, "VERSION="+version).run("", "run", "--allow-direct", node)
		if r.code != 0 || strings.Contains(r.stderr, "ignores the proxy variables") != warned {
			u.t.Errorf("%s: %+v, want a warning: %t", version, r, warned)
		}
	}
}
