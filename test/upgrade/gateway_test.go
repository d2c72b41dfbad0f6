package upgrade

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
)

// gateway is a running egress-gateway.
type gateway struct {
	*process
	name, address, metrics string
}

// startGateway runs bin/egress-gateway, and returns once it has heard from the operator. It is then
// either Ready or waiting for a newer operator.
func (h *host) startGateway(name, siteCAFile string) *gateway {
	g := &gateway{name: name, address: ports.Address(h.t), metrics: ports.Address(h.t)}
	g.process = h.start("egress-gateway", name+".log", "--api=http://"+h.api, "--listen="+g.address, "--metrics-listen="+g.metrics,
		"--allow-destinations=127.0.0.0/8", "--site-ca-file="+siteCAFile)

	eventually.Succeeds(h.t, name+" hearing from the operator", func() error {
		err := g.ready(h.t.Context())
		if err != nil && strings.Contains(err.Error(), "upgrade the operator") {
			h.t.Logf("%s is not Ready: %v", name, err)
			return nil
		}
		return err
	})
	return g
}

// ready does what the Pod's readiness probe does.
func (g *gateway) ready(ctx context.Context) error {
	_, err := fetch(ctx, &http.Transport{DisableKeepAlives: true}, "http://"+g.metrics+"/readyz", "ok\n")
	return err
}

// fetch returns the header of a page, and an error unless the page has the status 200 and that body.
func fetch(ctx context.Context, through http.RoundTripper, page, want string) (http.Header, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, page, nil)
	if err != nil {
		return nil, err
	}
	res, err := through.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()

	body, err := io.ReadAll(res.Body)
	if err == nil && (res.StatusCode != http.StatusOK || string(body) != want) {
		err = fmt.Errorf("%s: %.300s", res.Status, body)
	}
	return res.Header, err
}
