package upgrade

import (
	"crypto/rand"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

const streamedSite = `
apiVersion: crawl.example.com/v1alpha1
kind: Site
metadata: {name: catalog}
spec: {hosts: [127.0.0.1], streaming: true, expect: [{text: Price, pathPrefix: /item/}]}
`

// The first gateway keeps running through the upgrade. The second is of the same release, but
// starts afterwards, and so gets all its state from the new operator.
func TestUpgrade_TheGatewayOfAReleaseExpectsTextsAndStreams(t *testing.T) {
	tier.Full(t, "builds the release")
	// This is the first release with these fields.
	eachReleaseSince(t, "a33de8e8", upgradeUnderExpectAndStreaming)
}

func upgradeUnderExpectAndStreaming(t *testing.T, release string) {
	ca := writeKeyPair(t)
	h, upgrade := startReleaseWithGateway(t, release, "--inspect-ca-cert-file="+ca+"/tls.crt", "--inspect-ca-key-file="+ca+"/tls.key")
	h.sh.run(`kubectl apply -f - <<<"$1"`, streamedSite)
	probed := startSite(t, "127.0.0.1")
	createProxies(h.sh, probed, map[string]string{"a": fmt.Sprintf("provider: host, port: %d", h.port)})

	catalog, caFile := startCatalog(t)
	first := startGateway(h, probed, "first.log", "--site-ca-file="+caFile)
	first.checkExpectAndStreaming(catalog)

	upgrade()

	second := startGateway(h, probed, "second.log", "--site-ca-file="+caFile)
	second.checkExpectAndStreaming(catalog)
	first.checkExpectAndStreaming(catalog)
	h.checkFieldsApplied()
}

// startCatalog starts an HTTPS site on which only /item/priced has a price. The first response for
// each path below /broken/ is cut off halfway.
func startCatalog(t *testing.T) (url, caFile string) {
	// Half of this page is more than the gateway searches with streaming. The whole page is less
	// than it buffers without streaming.
	long := "page" + strings.Repeat(" ", 1<<20)
	var requested sync.Map
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		switch {
		case r.URL.Path == "/item/priced":
			_, _ = io.WriteString(w, "page with a Price")
		case strings.HasPrefix(r.URL.Path, "/broken/"):
			w.Header().Set("Content-Length", strconv.Itoa(len(long)))
			if _, repeated := requested.LoadOrStore(r.URL.Path, true); !repeated {
				_, _ = io.WriteString(w, long[:len(long)/2])
				panic(http.ErrAbortHandler)
			}
			_, _ = io.WriteString(w, long)
		default:
			_, _ = io.WriteString(w, "page")
		}
	}))
	t.Cleanup(s.Close)

	caFile = filepath.Join(t.TempDir(), "catalog.crt")
	write(t, caFile, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})))
	return s.URL, caFile
}

func (g *gateway) checkExpectAndStreaming(catalog string) {
	g.t.Helper()
	for _, c := range []struct{ path, want string }{{"/item/priced", ""}, {"/about", ""}, {"/item/empty", "banned"}} {
		if got := g.awaitPage(",inspect", catalog+c.path).Get("X-Egress-Result"); got != c.want {
			g.t.Errorf("%s has the result %q, want %q", c.path, got, c.want)
		}
	}

	// Without streaming, the gateway would repeat the request and deliver the whole page.
	if _, err := g.get(",inspect", catalog+"/broken/"+rand.Text()); !errors.Is(err, io.ErrUnexpectedEOF) {
		g.t.Errorf("a streamed page that breaks off: got %v, want %v", err, io.ErrUnexpectedEOF)
	}
}
