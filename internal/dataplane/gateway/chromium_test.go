package gateway_test

import (
	"bufio"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// withoutCredentials returns the address of a proxy that adds them, because Chromium takes none
// from its command line. It serves only tunnels to rawHost and to hosts below .test.
func (g inspector) withoutCredentials(parameters string) string {
	l := servers.TCP(g, func(browser net.Conn) {
		in := bufio.NewReader(browser)
		req, err := http.ReadRequest(in)
		if err != nil || req.Method != http.MethodConnect ||
			!strings.HasSuffix(req.URL.Hostname(), ".test") && req.URL.Hostname() != rawHost {
			return
		}

		gateway, err := net.Dial("tcp", g.address)
		if err != nil {
			return
		}
		defer gateway.Close()
		credentials := base64.StdEncoding.EncodeToString([]byte(g.credentials(parameters)))
		fmt.Fprintf(gateway, "CONNECT %s HTTP/1.1\r\nProxy-Authorization: Basic %s\r\n\r\n", req.Host, credentials)
		go io.Copy(browser, gateway)
		io.Copy(gateway, in)
	})
	return l.Addr().String()
}

// load returns the page once Chromium has loaded all its parts. A proxy without a scheme speaks HTTP.
func (g inspector) load(proxy, address string) string {
	// a thousand images take most of a minute on a busy machine
	ctx, cancel := context.WithTimeout(g.Context(), 5*time.Minute)
	defer cancel()

	cmd := exec.CommandContext(ctx, "chromium", "--headless", "--disable-gpu",
		"--disable-quic", "--no-first-run", "--disable-background-networking",
		"--disable-component-update", "--ignore-certificate-errors",
		"--user-data-dir="+g.TempDir(), "--proxy-server="+proxy, "--dump-dom")
	if os.Geteuid() == 0 {
		cmd.Args = append(cmd.Args, "--no-sandbox")
	}

	cmd.Args = append(cmd.Args, address)
	cmd.WaitDelay = time.Second
	page, err := cmd.Output()
	if ctx.Err() != nil || len(page) == 0 {
		g.Fatalf("Chromium has not loaded %s: %v", address, err)
	}
	return string(page)
}

// The gateway's clock stands still, so a page whose image is held never loads.
func TestChromium_LoadsPagesWhoseImagesAnotherSiteRejects(t *testing.T) {
	needChromium(t)
	for name, respond := range map[string]func(http.ResponseWriter, visit){
		"429":       rejectImages(1, http.StatusTooManyRequests),
		"503":       rejectImages(1, http.StatusServiceUnavailable, "Retry-After", "120"),
		"forbidden": rejectImages(12, http.StatusForbidden),
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, respond)
			w.addExits("a", "b", "c")
			g, _ := w.startStoppedInspector()
			proxy := g.withoutCredentials(",inspect,session=browser")
			for n := range 4 {
				if page := g.load(proxy,
					"https://shop.test"+numbered(n)); !strings.Contains(page, "cdn.test"+numbered(n)) {
					t.Errorf("page %d is %q", n, page)
				}
			}

			w.want("the exits that the two sites have seen",
				fmt.Sprint(w.exitsOf("shop.test"), w.exitsOf("cdn.test")), "1 1")
			w.want("in cooldown", w.cooling(), "")
		})
	}
}
