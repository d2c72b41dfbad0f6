package through

import (
	"context"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/installed"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/isolated"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// ownAddress is that of the test's servers in its network namespace. WebRTC does not use loopback.
const ownAddress = "192.0.2.1"

// resolveNothing is the flag that the browser guide adds. ChromiumArgs cannot have it, because it
// contains spaces.
const resolveNothing = "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"

// directPage tries each way in which a page could reach a server without the proxy. Its image holds
// the load event until it has finished.
const directPage = `<!doctype html><img src="/held">
<meta http-equiv="x-dns-prefetch-control" content="on">
<link rel="dns-prefetch" href="//dns-prefetch.test">
<link rel="preconnect" href="https://preconnect.test"><link rel="preconnect" href="https://192.0.2.1:4001">
<link rel="prefetch" href="https://prefetch.test/">
<script type="speculationrules">{"prefetch": [{"urls": ["https://speculation.test/"]}]}</script>
<script>
async function webRTC() {
	const peer = new RTCPeerConnection({iceServers: [
		{urls: ["stun:192.0.2.1:4002", "stun:stun.test"]},
		{urls: ["turn:192.0.2.1:4003", "turn:192.0.2.1:4003?transport=tcp", "turn:turn.test", "turn:turn-tcp.test?transport=tcp"], username: "a", credential: "b"},
	]});
	const gathered = new Promise(done => peer.onicecandidate = e => e.candidate ? fetch("/candidate?" + e.candidate.address) : done());
	peer.createDataChannel("");
	await peer.setLocalDescription();
	const other = new RTCPeerConnection();
	await other.setRemoteDescription(peer.localDescription);
	await peer.setRemoteDescription(await other.createAnswer());
	for (const address of ["udp 1 192.0.2.1 4004 typ host", "tcp 1 192.0.2.1 4004 typ host tcptype passive", "udp 1 candidate.test 4004 typ host"]) {
		await peer.addIceCandidate({sdpMid: "0", candidate: "candidate:1 1 " + address});
	}
	await gathered;
}
(async () => {
	const tries = ["192.0.2.1:4005", "connection.test"].flatMap(host => [
		new WebTransport("https://" + host).ready,
		new Promise(done => new WebSocket("wss://" + host).onclose = done),
		fetch("https://" + host),
	]);
	const failures = Promise.allSettled(tries);
	for (const path of ["offer", "use"]) await fetch("https://alt-svc.test:8443/" + path, {mode: "no-cors"});
	await webRTC();
	await failures;
	document.title = "finished";
	fetch("/done");
})();
</script>`

// leaks collects what has reached the test without passing the proxy.
type leaks struct {
	mu   sync.Mutex
	seen []string
}

func (l *leaks) add(what string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.seen = append(l.seen, what)
}

func (l *leaks) take() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	seen := l.seen
	l.seen = nil
	slices.Sort(seen)
	return slices.Compact(seen)
}

func (l *leaks) listenUDP(t *testing.T, port int, respond func(request []byte) []byte) {
	c, err := net.ListenPacket("udp", fmt.Sprint(ownAddress, ":", port))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })

	go func() {
		packet := make([]byte, 2048)
		for n, from, err := c.ReadFrom(packet); err == nil; n, from, err = c.ReadFrom(packet) {
			c.WriteTo(respond(packet[:n]), from)
		}
	}()
}

// listen records every packet and connection to a port.
func (l *leaks) listen(t *testing.T, port int) {
	l.listenUDP(t, port, func([]byte) []byte {
		l.add(fmt.Sprint("UDP to port ", port))
		return nil
	})
	servers.Accept(t, servers.Listen(t, fmt.Sprint(ownAddress, ":", port)), func(net.Conn) {
		l.add(fmt.Sprint("TCP to port ", port))
	})
}

// resolve records a DNS query, and responds that the name does not exist.
func (l *leaks) resolve(query []byte) []byte {
	var m dnsmessage.Message
	if m.Unpack(query) != nil || len(m.Questions) == 0 {
		return nil
	}

	l.add("DNS query for " + m.Questions[0].Name.String())
	m.Response = true
	m.RCode = dnsmessage.RCodeNameError
	response, _ := m.Pack()
	return response
}

// tunnel connects the client of a CONNECT to a server.
func tunnel(w http.ResponseWriter, to net.Addr) {
	server, err := net.Dial("tcp", to.String())
	if err != nil {
		return
	}
	defer server.Close()

	client, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer client.Close()
	io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
	go io.Copy(client, server)
	io.Copy(server, client)
}

// proxy serves directPage, and opens tunnels only to the site that offers HTTP/3.
func (l *leaks) proxy(offersHTTP3 net.Addr) http.HandlerFunc {
	done := make(chan struct{})
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Host == "alt-svc.test:8443" {
			tunnel(w, offersHTTP3)
			return
		}

		switch r.URL.Path {
		case "/page":
			io.WriteString(w, directPage)
		case "/candidate":
			l.add("the page has seen the address " + r.URL.RawQuery)
		case "/done":
			close(done)
		case "/held":
			select {
			case <-done:
			case <-r.Context().Done():
			}
		default:
			w.WriteHeader(http.StatusForbidden)
		}
	}
}

// addNetwork gives the test's namespace an interface with a default route, and makes ownAddress its
// name server.
func addNetwork(t *testing.T) {
	resolver := filepath.Join(t.TempDir(), "resolv.conf")
	const script = `ip link add near type veth peer name far && ip link set near up && ip link set far up &&
		ip address add "$1/24" dev near && ip route add default dev near &&
		echo "nameserver $1" >"$2" && mount --bind "$2" /etc/resolv.conf`
	if out, err := exec.Command("sh", "-c", script, "sh", ownAddress, resolver).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// loadDirectPage returns what a browser with the flags of ChromiumArgs and some more has done
// without the proxy.
func (l *leaks) loadDirectPage(t *testing.T, browser string, more ...string) []string {
	site := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Alt-Svc", `h3="`+ownAddress+`:4006"`)
	}))
	defer site.Close()

	proxy := httptest.NewServer(l.proxy(site.Listener.Addr()))
	defer proxy.Close()
	defer proxy.CloseClientConnections()

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()

	args := strings.Fields(ChromiumArgs(proxy.URL, []*x509.Certificate{site.Certificate()}))
	args = append(args, more...)

	// The page is on localhost because WebTransport needs a secure context.
	args = append(args, "--headless", "--no-sandbox", "--disable-gpu",
		"--no-first-run", "--disable-background-networking",
		"--disable-component-update", "--user-data-dir="+t.TempDir(), "--dump-dom", "http://localhost/page")
	cmd := exec.CommandContext(ctx, browser, args...)
	cmd.WaitDelay = time.Second
	if page, err := cmd.Output(); !strings.Contains(string(page), "<title>finished") {
		t.Errorf("the page has not finished: %v", err)
	}
	return l.take()
}

func TestChromiumArgs_LeaveAPageNoWayAroundTheProxy(t *testing.T) {
	tier.Full(t, "it starts four browsers")
	if !isolated.Inside() {
		isolated.Rerun(t)
		return
	}

	addNetwork(t)
	var found leaks
	found.listenUDP(t, 53, found.resolve)
	for port := 4001; port <= 4006; port++ {
		found.listen(t, port)
	}

	for _, browser := range []string{"chromium", "chromium-headless-shell"} {
		t.Run(browser, func(t *testing.T) {
			installed.Need(t, browser)

			isWebRTCQuery := func(leak string) bool {
				return leak == "DNS query for candidate.test." || leak == "DNS query for turn-tcp.test."
			}
			if seen := slices.DeleteFunc(found.loadDirectPage(t, browser), isWebRTCQuery); len(seen) > 0 {
				t.Fatalf("without the proxy:\n%s", strings.Join(seen, "\n"))
			}
			if seen := found.loadDirectPage(t, browser, resolveNothing); len(seen) > 0 {
				t.Errorf("without the proxy, despite %s:\n%s", resolveNothing, strings.Join(seen, "\n"))
			}
		})
	}
}
