package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
	"github.com/egress-proxies/egress-proxies-operator/test/flakyproxy"
)

// script is the command of epx run. It hands its variables to the benchmark, and waits until its input is closed.
const script = `echo "$EGRESS_GATEWAY $EGRESS_API $DISCOVERY_TOKEN"; read -r line; exit 0`

// gateway is one epx run.
type gateway struct {
	url *url.URL
	// authority is the CA for inspection, in PEM form.
	authority []byte
	api       *client.Client
	metrics   string

	cmd    *exec.Cmd
	input  io.Closer
	stderr strings.Builder
}

// epx passes on no variable that could lead the program to another installation or tune it.
func epx(ctx context.Context, s *harness.Sandbox, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, *program, args...)
	cmd.Env = []string{"HOME=" + s.Dir, "TMPDIR=" + s.Dir}
	cmd.WaitDelay = time.Second
	return cmd
}

// startGateway blocks until epx has started its command.
func startGateway(ctx context.Context, s *harness.Sandbox, w *world) (*gateway, error) {
	flags, err := worldFlags(ctx, s, w)
	if err != nil {
		return nil, err
	}
	mode := "--inspect"
	if w.mirror {
		mode = "--mirror"
	}
	metrics, err := s.Address()
	if err != nil {
		return nil, err
	}
	args := append([]string{"run", mode, "--metrics-listen=" + metrics}, flags...)
	g := &gateway{metrics: metrics, cmd: epx(ctx, s, append(args, "--", "/bin/sh", "-c", script)...)}
	g.cmd.Stderr = &g.stderr
	if g.input, err = g.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	output, err := g.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := g.cmd.Start(); err != nil {
		return nil, err
	}
	if err := g.connect(ctx, output); err != nil {
		_, stopErr := g.stop()
		return nil, errors.Join(err, stopErr)
	}
	s.OnClose(func() error { return g.api.Close(ctx) })
	return g, nil
}

// worldFlags returns the flags with which a gateway uses the world's proxies and trusts its sites.
func worldFlags(ctx context.Context, s *harness.Sandbox, w *world) ([]string, error) {
	flags, err := proxyFlags(ctx, s, w)
	flags = append(flags, "--allow-destinations=127.0.0.0/8", "--site-ca-file="+s.File("sites.crt"))
	return flags, errors.Join(err, os.WriteFile(s.File("sites.crt"), w.authorities, 0o600))
}

// proxyFlags writes the list or the vendor's file, and returns the flags that name it.
func proxyFlags(ctx context.Context, s *harness.Sandbox, w *world) ([]string, error) {
	probe := "--probe-url=" + w.probeURL
	if !w.vendor {
		var list []byte
		for _, address := range w.pool.All {
			list = fmt.Appendln(list, w.proxyURL(address))
		}
		return []string{"--proxies", s.File("list.txt"), probe}, os.WriteFile(s.File("list.txt"), list, 0o600)
	}
	create := epx(ctx, s, "create", "vendor", "acme", "--endpoint", w.pool.All[0], "--username-template={username}"+flakyproxy.IDMarker+"{id}",
		probe, "--dry-run", "--show-secrets")
	create.Env = append(create.Env, "EGRESS_VENDOR_CREDENTIALS="+username+":"+password)
	create.Stderr = os.Stderr
	manifest, err := create.Output()
	if err != nil {
		return nil, fmt.Errorf("epx create vendor: %w", err)
	}
	return []string{"-f", s.File("vendor.yaml")}, os.WriteFile(s.File("vendor.yaml"), manifest, 0o600)
}

// connect reads the output of script.
func (g *gateway) connect(ctx context.Context, output io.Reader) (err error) {
	var proxy, api, token string
	if _, err := fmt.Fscanln(output, &proxy, &api, &token); err != nil {
		return fmt.Errorf("epx run has not started its command: %w", err)
	}
	if g.url, err = url.Parse(proxy); err != nil {
		return err
	}
	if g.api, err = client.New(client.Options{BaseURL: api, Token: token}); err != nil {
		return err
	}
	access, err := g.api.Access(ctx)
	g.authority = []byte(access.CACertificate)
	return err
}

// stop ends the command, and returns what epx has printed.
func (g *gateway) stop() (summary string, err error) {
	defer time.AfterFunc(time.Minute, func() { _ = g.cmd.Process.Kill() }).Stop()
	if err := errors.Join(g.input.Close(), g.cmd.Wait()); err != nil {
		return "", fmt.Errorf("epx run: %w\n%s", err, &g.stderr)
	}
	return g.stderr.String(), nil
}
