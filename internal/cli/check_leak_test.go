//go:build linux

package cli

import (
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/selfsigned"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

func TestCheck_FailsASquidThatPassesTheClientsAddressOn(t *testing.T) {
	isolate(t)
	stock, private := servers.Squid(t, ""), servers.Squid(t, "forwarded_for delete")
	echo := servers.Site(t, servers.AnyPort, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/plain" {
			json.NewEncoder(w).Encode(r.Header)
		}
	})

	dir := t.TempDir()
	list := writeFile(t, dir, "list.txt", fmt.Sprintln(stock)+fmt.Sprintln(private))
	check := "check --timeout=5m --probe-url=" + echo
	const want = `(?s)2 entries: 1 failing, 1 working.*1 AddressLeaked.*\n1 +\S+ +Failing [^\n]*X-Forwarded-For[^\n]*\n2 +\S+ +Working`
	runSteps(t, nil, []step{
		{check + "/ " + list, 0, want},
		{check + "/plain --rate=1000/s --write-working " + dir + "/good.txt " + list + " " + echo, 0, want},
		{check + "/ --proxy " + stock.String(), exit.Failed, `no entry works\n`},
	})

	if good, err := os.ReadFile(dir + "/good.txt"); string(good) != "http://"+private.String()+"\n" {
		t.Errorf("the working entries are %q, %v", good, err)
	}
}

func TestCheck_TellsALeakFromTheFieldsOfTheSitesLoadBalancer(t *testing.T) {
	for name, page := range map[string]string{
		"text":    "User-Agent: egress-proxies-operator\nX-Forwarded-For: %s\nAddress: 192.0.2.1",
		"HTML":    "<td>HTTP_X_FORWARDED_FOR</td><td>%s</td><td>egress-proxies-operator</td>",
		"httpbin": `{"headers": {"User-Agent": "egress-proxies-operator"}, "origin": "%s"}`,
	} {
		t.Run(name, func(t *testing.T) {
			// Like Google's, the load balancer appends the exit's address and its own.
			const balanced = "192.0.2.1, 192.0.2.2"
			signed := selfsigned.New(x509.Certificate{DNSNames: []string{"echo.test"}})
			secure := servers.Unstarted(t, servers.AnyPort, func(w http.ResponseWriter, _ *http.Request) {
				fmt.Fprintf(w, page, balanced)
			})
			secure.TLS = signed.Config()
			secure.StartTLS()

			check := checkCommand(t, "private leaky", func(w http.ResponseWriter, host, user string) {
				switch {
				case host == "echo.test:443":
					servers.Tunnel(w, secure.Listener.Addr().String())
				case host == "article.test":
					io.WriteString(w, "An example is X-Forwarded-For: 192.0.2.7")
				case user == "leaky":
					fmt.Fprintf(w, page, "2001:db8::7, "+balanced)
				default:
					fmt.Fprintf(w, page, balanced)
				}
			})
			check += " --site-ca-file " + writeFile(t, t.TempDir(), "ca.crt", string(signed.PEM))
			runSteps(t, nil, []step{
				{check + " --probe-url=http://echo.test/", 0, `\n1 +\S+ +Working .*\n2 +\S+ +Failing .*your address`},
				{check + " --probe-url=http://article.test/", 0, `2 working`},
			})
		})
	}
}
