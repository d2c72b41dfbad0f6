package walk

import (
	"io"
	"net"
	"net/http"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/publicsite"
)

// datagramPage tries WebRTC, and HTTP/3 by way of WebTransport, against UDP port 4433, and
// reports when both have failed. Its image keeps it loading.
const datagramPage = `<!doctype html><p>A page</p><img src="/image" alt=""><script>
const peer = new RTCPeerConnection({ iceServers: [{ urls: 'stun:` + publicsite.Address + `:4433' }] });
const webRTC = new Promise((_, reject) => { peer.oniceconnectionstatechange = () => peer.iceConnectionState === 'failed' && reject(); });
peer.createDataChannel('');
peer.setLocalDescription();
const http3 = Promise.try(() => new WebTransport('https://` + publicsite.SpareAddress + `:4433/').ready);
Promise.any([webRTC, http3]).catch(() => fetch('/failed'));
</script>`

func TestBrowsers_FirefoxTrustsOnlyTheCAAndSendsNoDatagrams(t *testing.T) {
	r, isInside := newPublicRig(t, nodeModules, "node", "npm", "firefox-esr", "certutil")
	if !isInside {
		return
	}

	// Firefox uses WebRTC only with a default route. Both ends of this pair are in the test's network, so it leads nowhere.
	sh := r.shell(t, nil)
	sh.expect(t, `ip link add near type veth peer name far && ip address add 198.51.100.2/24 dev near &&
		ip link set near up && ip link set far up && ip route add default dev near`)
	sh.expect(t, `ln -s "$PREPARED" node_modules && export FIREFOX=$(command -v firefox-esr)`)
	sectionsOf(t, filepath.Join(r.root, browserGuide))["Firefox"][0].check(t, sh, browserGuide)

	var hasDatagram, hasFailed atomic.Bool
	socket, err := net.ListenPacket("udp", ":4433")
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	go func() {
		_, _, err := socket.ReadFrom(make([]byte, 1500))
		hasDatagram.Store(err == nil)
	}()

	r.Handle("/page", func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, datagramPage) })
	r.Handle("/failed", func(http.ResponseWriter, *http.Request) { hasFailed.Store(true) })
	r.Handle("/image", func(http.ResponseWriter, *http.Request) {
		eventually.Within(commandTimeout).Holds(func() bool { return hasDatagram.Load() || hasFailed.Load() })
	})

	// Firefox would try HTTP/3 only with a host that it does not ask the proxy for.
	const crawl = `NO_PROXY=` + publicsite.SpareAddress + ` epx run $LIST --mirror -f sites.yaml -- node with-firefox.mjs `
	sh.expect(t, `epx create site own --host own.test --passthrough --dry-run >sites.yaml`)
	sh.expect(t, crawl+"https://site.test/page", "A page")
	if hasDatagram.Load() || !hasFailed.Load() {
		t.Fatalf("a datagram has arrived: %t; both attempts have failed: %t", hasDatagram.Load(), hasFailed.Load())
	}

	// The gateway passes this host through, so Firefox sees its self-signed certificate.
	sh.expect(t, "! "+crawl+"https://own.test/", "…", "…MOZILLA_PKIX_ERROR…", "…")
	r.wantNoDirectRequest(t)
}
