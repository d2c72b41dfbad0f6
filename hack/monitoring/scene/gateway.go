package scene

import (
	"context"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
)

// GatewayMetrics returns the address at which the gateway exposes its metrics.
func (s *Scene) GatewayMetrics() string { return s.gateway.metrics }

func (s *Scene) startGateway() (err error) {
	g := &replica{log: s.path("gateway.log"), ended: make(chan error, 1)}
	for _, to := range []*string{&g.api, &g.metrics} {
		if *to, err = FreeAddress(); err != nil {
			return err
		}
	}
	log, err := os.Create(g.log)
	if err != nil {
		return err
	}
	defer log.Close() //nolint:errcheck // only the gateway writes to it
	g.cmd = exec.Command(filepath.Join(s.bin, "egress-gateway"), "--api", "https://"+s.replicas[0].api, "--api-ca-file", s.path("tls.crt"),
		"--listen", g.api, "--metrics-listen", g.metrics, "--allow-destinations=127.0.0.0/8", "--drain-timeout=0s")
	g.cmd.Env = append(os.Environ(), "GATEWAY_TOKEN="+s.gatewayToken)
	g.cmd.Stdout, g.cmd.Stderr = log, log
	if err := g.cmd.Start(); err != nil {
		return err
	}
	go func() { g.ended <- g.cmd.Wait() }()
	s.gateway = g
	return nil
}

// crawlThroughGateway keeps sending requests that succeed and requests that match no proxy. The gateway's metrics show the results.
func (s *Scene) crawlThroughGateway(ctx context.Context) error {
	access, err := s.crawlers.client.Access(ctx)
	if err != nil {
		return err
	}
	access.URL = "http://" + s.gateway.api
	for _, selector := range []string{"country=de", "country=aq"} {
		proxy, err := access.ProxyURL(selector, "wait=0")
		if err != nil {
			return err
		}
		c := &http.Client{Transport: &http.Transport{Proxy: http.ProxyURL(proxy), DisableKeepAlives: true}, Timeout: 5 * time.Second}
		s.crawlers.running.Go(func() {
			wait.Until(func() {
				if res, err := c.Get(s.origin.url); err == nil {
					_, _ = io.Copy(io.Discard, res.Body)
					_ = res.Body.Close()
				}
			}, 500*time.Millisecond, ctx.Done())
		})
	}
	return nil
}
