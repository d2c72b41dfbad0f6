package operator

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/health"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// A tenant chooses the endpoint of a Proxy, and could otherwise read the words of a private service.
func TestProber_QuotesNothingOfARefusal(t *testing.T) {
	prober, err := (&Options{externalAllow: "127.0.0.0/8"}).prober()
	if err != nil {
		t.Fatal(err)
	}

	for _, status := range []string{"403", "407"} {
		service := servers.TCP(t, func(c net.Conn) {
			io.WriteString(c, "HTTP/1.1 "+status+" private\r\nX-Error: private\r\nContent-Length: 0\r\n\r\n")
			io.Copy(io.Discard, c)
		})
		for _, url := range []string{"http://probe.test/", "https://probe.test/"} {
			r := prober.Probe(t.Context(), health.Target{
				Endpoint: fleet.Endpoint{Scheme: "http", Host: "127.0.0.1", Port: servers.Port(service)},
				External: true,
				Probe:    v1alpha1.Probe{URL: url, Timeout: time.Minute},
			})
			if !strings.Contains(r.Text(), status) || strings.Contains(fmt.Sprintf("%+v", r), "private") {
				t.Errorf("%s for %s: got %+v, want the status and no words", status, url, r)
			}
		}
	}
}
