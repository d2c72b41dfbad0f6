package server

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server/listener"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
)

const signingToken = "gateway-token-SENTINEL"

func newAuthority(t *testing.T, now time.Time) *authority.Authority {
	t.Helper()
	certificate, key, err := authority.Generate(now)
	if err != nil {
		t.Fatal(err)
	}

	ca, err := authority.Parse(certificate, key)
	if err != nil {
		t.Fatal(err)
	}
	return ca
}

// expiredAuthority is made by hand, because a generated CA stays valid whenever the clock was wrong.
func expiredAuthority(t *testing.T) *authority.Authority {
	t.Helper()
	certificate, key, _ := authority.Generate(epoch)
	pair, err := tls.X509KeyPair(certificate, key)
	if err != nil {
		t.Fatal(err)
	}

	pair.Leaf.NotAfter = epoch.AddDate(-1, 0, 0)
	der, err := x509.CreateCertificate(rand.Reader, pair.Leaf, pair.Leaf, pair.Leaf.PublicKey, pair.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}

	ca, err := authority.Parse(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), key)
	if err != nil {
		t.Fatal(err)
	}
	return ca
}

func signingWith(ca *authority.Authority) func(*Options) {
	return func(o *Options) {
		o.Gateway.Token = signingToken
		if ca != nil {
			o.Inspection.Authority = func() *authority.Authority { return ca }
		}
	}
}

func signBody(t *testing.T) string {
	body, err := json.Marshal(gatewayapi.SignRequest{PublicKey: newCertificate().Leaf.RawSubjectPublicKeyInfo})
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

func signRequest(t *testing.T, base, token, body string) *http.Request {
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost,
		base+gatewayapi.SignPath+gatewayapi.Query("g"), strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+token)
	return r
}

func TestSign_ChecksTheCallerTheKeyAndTheCA(t *testing.T) {
	ca, valid := newAuthority(t, epoch), signBody(t)
	for name, c := range map[string]struct {
		ca                *authority.Authority
		allowHTTP         bool
		from, token, body string
		status            int
		says              string
	}{
		"loopback":              {ca, false, "127.0.0.1:1", signingToken, valid, 200, "chain"},
		"IPv6 loopback":         {ca, false, "[::1]:1", signingToken, valid, 200, "chain"},
		"the server's address":  {ca, false, "192.0.2.1:1", signingToken, valid, 200, "chain"},
		"another host":          {ca, false, "192.0.2.2:1", signingToken, valid, 400, "--inspect-allow-http"},
		"another host, allowed": {ca, true, "192.0.2.2:1", signingToken, valid, 200, "chain"},
		"an API token":          {ca, false, "127.0.0.1:1", testToken, valid, 401, "unauthorized"},
		"no key":                {ca, false, "127.0.0.1:1", signingToken, "{}", 400, "publicKey must be"},
		"a large body": {
			ca, false, "127.0.0.1:1", signingToken, strings.Repeat(" ", 5000) + valid, 400, "4096 bytes",
		},
		"no CA": {nil, false, "127.0.0.1:1", signingToken, valid, 404, "--inspect-ca-cert-file"},
		"an expired CA": {
			expiredAuthority(t), false, "127.0.0.1:1", signingToken, valid, 500, "valid only from",
		},
	} {
		f := newFixture(t, signingWith(c.ca), func(o *Options) { o.Inspection.AllowHTTP = c.allowHTTP })
		r := signRequest(t, "http://api", c.token, c.body)
		r.RemoteAddr = c.from
		r.Header.Set("X-Forwarded-Proto", "https")
		w := httptest.NewRecorder()
		f.server.ServeHTTP(w, r.WithContext(context.WithValue(t.Context(),
			http.LocalAddrContextKey, &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)})))
		if w.Code != c.status || !strings.Contains(w.Body.String(), c.says) {
			t.Errorf("%s: %d %s", name, w.Code, w.Body)
		}
	}
}

func TestSign_ServesOtherHostsOnTheHTTPSPort(t *testing.T) {
	ca, certificate := newAuthority(t, epoch), newCertificate()
	f := newFixture(t, signingWith(ca))
	fromOtherHost := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.RemoteAddr = "192.0.2.2:1"
		f.server.ServeHTTP(w, r)
	})
	second := listener.New(fromOtherHost, listener.Options{
		Address: "127.0.0.1:0", TLS: &tls.Config{Certificates: []tls.Certificate{*certificate}},
		Limits:   f.server.o.Limits,
		OnListen: func(net.Addr) {}, OnHandshakeFailure: func(string) {},
	})
	stopped := make(chan error)
	go func() { stopped <- second.Start(t.Context()) }()
	t.Cleanup(func() { <-stopped })
	addr, err := second.Addr(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	transport := &http.Transport{TLSClientConfig: trusting(certificate), DisableKeepAlives: true}
	response, err := transport.RoundTrip(signRequest(t, "https://"+addr.String(), signingToken, signBody(t)))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	var signed gatewayapi.SignResponse
	if err := json.Unmarshal(text, &signed); err != nil || len(signed.Chain) != 2 {
		t.Fatalf("%s: %s", response.Status, text)
	}
	intermediate, err := x509.ParseCertificate(signed.Chain[0])
	if err != nil {
		t.Fatal(err)
	}

	var access accessView
	f.want(t, http.StatusOK, http.MethodGet, "/v1/access", "").into(t, &access)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(access.CACertificate))
	if _, err := intermediate.Verify(x509.VerifyOptions{Roots: roots, CurrentTime: epoch}); err != nil {
		t.Errorf("the published CA does not verify the intermediate: %v", err)
	}
}

func TestWatch_AnnouncesAChangeOfCA(t *testing.T) {
	var ca atomic.Pointer[authority.Authority]
	ca.Store(newAuthority(t, epoch))
	f := newFixture(t, signingWith(nil), func(o *Options) { o.Inspection.Authority = ca.Load })
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	r, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+f.addr+gatewayapi.WatchPath+gatewayapi.Query("g"), nil)
	r.Header.Set("Authorization", "Bearer "+signingToken)
	response, err := (&http.Transport{}).RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()

	updates := json.NewDecoder(response.Body)
	for range 2 {
		var update struct{ Settings *struct{ Authority string } }
		for update.Settings == nil {
			if err := updates.Decode(&update); err != nil {
				t.Fatal(err)
			}
		}

		if want := ca.Swap(newAuthority(t, epoch)).ID(); update.Settings.Authority != want {
			t.Fatalf("the authority is %q, want %q", update.Settings.Authority, want)
		}
	}
}
