package main

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

func (d *demo) gatewayAddress() string { return fmt.Sprintf("127.0.0.1:%d", d.ports.gateway) }

// startGateway starts egress-gateway and gets its URL and credentials from the operator, as a client would.
func (d *demo) startGateway(ctx context.Context) error {
	log, err := os.Create(d.logFile("gateway"))
	if err != nil {
		return err
	}
	defer log.Close() //nolint:errcheck // only the gateway writes to it
	d.gateway = exec.CommandContext(context.WithoutCancel(ctx), filepath.Join(binDir(), "egress-gateway"),
		"--api", d.apiURL, "--listen", d.gatewayAddress(), "--allow-destinations", "127.0.0.0/8", "--drain-timeout", "1s", "--access-log")
	d.gateway.Env = append(os.Environ(), "GATEWAY_TOKEN="+d.gatewayToken)
	d.gateway.Stdout, d.gateway.Stderr = log, log
	d.gateway.SysProcAttr = ownGroup()
	if err := d.gateway.Start(); err != nil {
		return err
	}
	var access struct {
		URL      string `json:"url"`
		Username string `json:"username"`
		Password string `json:"password"`
	}
	if err := d.get(ctx, "/v1/access", &access); err != nil {
		return err
	}
	if d.gatewayURL, err = url.Parse(access.URL); err != nil {
		return err
	}
	d.gatewayURL.User = url.UserPassword(access.Username, access.Password)
	return eventually(ctx, 10*time.Second, func() error {
		_, err := d.fetchThrough(ctx, d.gatewayURL.String())
		return err
	})
}

// useGateway shows that requests to one proxy URL take turns over all exits, and that a session keeps one.
func (d *demo) useGateway(ctx context.Context) error {
	if err := d.startGateway(ctx); err != nil {
		return err
	}
	if err := d.showExits(ctx, "", len(d.objects())); err != nil {
		return err
	}
	if err := d.showExits(ctx, ",session=cart", 1); err != nil {
		return err
	}
	// The session's lease would delay the deletion of its proxy.
	return d.call(ctx, http.MethodDelete, "/v1/sessions/cart", nil, nil)
}

// showExits sends one request per proxy with parameters added to the user name, and expects want different exits.
func (d *demo) showExits(ctx context.Context, parameters string, want int) error {
	via := *d.gatewayURL
	password, _ := via.User.Password()
	via.User = url.UserPassword(via.User.Username()+parameters, password)
	var exits []string
	for range d.objects() {
		exit, err := d.fetchThrough(ctx, via.String())
		if err != nil {
			return err
		}
		exits = append(exits, exit)
	}
	fmt.Printf("      user %-21s %s\n", via.User.Username(), strings.Join(exits, "  "))
	slices.Sort(exits)
	if got := len(slices.Compact(exits)); got != want {
		return fmt.Errorf("the web server saw %d different exits, want %d", got, want)
	}
	return nil
}
