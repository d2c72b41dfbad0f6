package gateway_test

import (
	"bufio"
	"io"
	"os/exec"
	"testing"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/installed"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// preemptedNode opens a tunnel as https-proxy-agent, hpagent and got-scraping do. After it has sent
// its ClientHello, it stands still until its standard input ends, as if the kernel had preempted it.
const preemptedNode = `
const [fs, http, https, tls] = ["fs", "http", "https", "tls"].map(require);
const [proxy, credentials] = process.argv.slice(1);
const headers = {"Proxy-Authorization": "Basic " + btoa(credentials)};
http.request("http://" + proxy, {method: "CONNECT", path: "shop.test:443", headers}).on("connect", (_, socket) => {
	const createConnection = () => {
		const secure = tls.connect({socket, servername: "shop.test", rejectUnauthorized: false});
		fs.readFileSync(0);
		return secure;
	};
	https.get("https://shop.test/", {createConnection}, response => console.log(response.resume().statusCode))
		.on("socket", () => console.log("accepted"))
		.on("error", error => console.log(error.message));
}).end();
`

// holdingClock lets a test decide when the front end's hold of a reply ends.
type holdingClock struct {
	clock.RealClock
	begun chan struct{}
	end   chan time.Time
}

func (c holdingClock) After(time.Duration) <-chan time.Time {
	c.begun <- struct{}{}
	return c.end
}

func (w *web) startHoldingInspector() (inspector, holdingClock) {
	g := w.startInspector()
	holds := holdingClock{begun: make(chan struct{}, 1), end: make(chan time.Time)}
	_, g.address, _ = w.serve(forwardproxy.Config{Backend: g.Gateway, Clock: holds, IdleTimeout: time.Hour})
	return g, holds
}

func TestHandshake_NodeGetsItsReplyOnlyAfterItHasAcceptedTheSocket(t *testing.T) {
	tier.Standard(t)
	installed.Need(t, "node")

	t.Parallel()
	for _, parameters := range []string{",inspect", ",mirror"} {
		t.Run(parameters, func(t *testing.T) {
			w := newWeb(t, echoExit)
			w.addExit("a")
			g, holds := w.startHoldingInspector()
			node := exec.CommandContext(t.Context(), "node", "-e", preemptedNode, g.address, g.credentials(parameters))
			node.Env, node.Stderr = []string{}, t.Output()
			resume, err := node.StdinPipe()
			w.must(err)
			stdout, err := node.StdoutPipe()
			w.must(err)
			w.must(node.Start())
			t.Cleanup(func() { node.Wait() })

			select {
			case <-holds.begun:
			case <-time.After(eventually.DefaultLimit):
				t.Error("the gateway has not held its reply")
			}
			resume.Close()
			out := bufio.NewReader(stdout)
			line, _ := out.ReadString('\n')
			w.want("the socket", line, "accepted\n")

			close(holds.end)
			status, _ := io.ReadAll(out)
			w.want("the status", string(status), "200\n")
		})
	}
}

func TestHandshake_AnotherClientDoesNotWait(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addExit("a")
	g, _ := w.startHoldingInspector()
	w.want("the response", g.crawler("").get("/").String(), "200 1")
}
