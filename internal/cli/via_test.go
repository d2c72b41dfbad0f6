package cli

import (
	"io"
	"net"
	"net/http"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

func TestVia_RejectsBadInputAndLeavesLoopbackAlone(t *testing.T) {
	check := checkCommand(t, "good", func(http.ResponseWriter, string, string) {})
	address := servers.TCP(t, func(net.Conn) { t.Error("the --via proxy has got a connection") }).Addr().String()
	via := " --via http://" + address

	runSteps(t, nil, []step{
		{check + via, 0, `1 working`},
		{check + " --via http://me:zzz@" + address, exit.Invalid, `^[^z]*--via must have no credentials[^z]*$`},
		{check + " --via socks4://me:zzz@" + address, exit.Invalid, `^[^z]*--via must be a URL[^z]*$`},
		{check + " --via=", exit.Invalid, `--via must be a URL`},
		{check + via + via, exit.Invalid, `only once`},
		{check + " --via-credentials-file login.txt", exit.Invalid, `needs --via`},
		{check + via + " --via-credentials-file me:zzz", exit.Invalid, `^[^z]*--via-credentials-file: [^z]*$`},
		{
			check + via + " --via-credentials-file " + writeFile(t, t.TempDir(), "login.txt", "zzz"),
			exit.Invalid, `^[^z]*one line user:pass[^z]*$`,
		},
		{"run" + via + " -- true", exit.Invalid, `--via .* need --proxies`},
	})
}

func TestVia_CheckSaysThatAFullProxyCanCauseTimeouts(t *testing.T) {
	isolate(t)
	via := servers.TCP(t, func(c net.Conn) { io.Copy(io.Discard, c) }).Addr().String()
	list := writeFile(t, t.TempDir(), "list.txt", "192.0.2.1:8080\n192.0.2.2:8080\n")

	runSteps(t, nil, []step{{
		"check --timeout=1s --probe-url=http://probe.test/ --via http://" + via + " " + list,
		exit.Failed, `Warning: 2 entries have timed out, but may work.*--via.*--concurrency`,
	}})
}
