package operator

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/selfsigned"
)

// slowPause is how long the slow site stops in the middle of each page, so that a killed proxy cuts
// some off.
const slowPause = 400 * time.Millisecond

// soakWeb has the HTTPS sites of the inspected clients.
type soakWeb struct {
	// banning bans exits as a soakSite does. closed does so too, and also blocks the whole pool.
	banning, closed *inspectedSite
	// These sites block no exit.
	slow, paced, metered, queued *inspectedSite
	// No Site object describes the limiting and firewalling sites.
	limiting, firewalling, posted *inspectedSite
	// caFile and roots verify all of them.
	caFile   string
	roots    *x509.CertPool
	arrivals soakArrivals
	posts    *soakPosts
}

type inspectedSite struct {
	name, host, address string
	// admit, if set, decides whether to serve each request. A rejected request gets the status in
	// rejection, or 403 by default.
	admit     func(exit string, r *http.Request) bool
	rejection int
	// guard, if set, wraps each socket.
	guard func(net.Conn) net.Conn
	// pause is how long it stops in the middle of each page.
	pause time.Duration

	// cutOff has the paths whose response has lost its connection.
	cutOff sync.Map
	// began has the time at which each exit last got the first half of a page.
	began sync.Map
}

func (s *soak) startWeb() *soakWeb {
	newBans := func() *soakSite { return &soakSite{bannedUntil: map[string]time.Time{}} }
	web := &soakWeb{roots: x509.NewCertPool(), posts: &soakPosts{soak: s, bans: newBans()}}
	var certificates []*x509.Certificate
	start := func(site *inspectedSite) *inspectedSite {
		site.host = fmt.Sprint("127.0.212.", 211+len(certificates))
		certificate := selfsigned.New(x509.Certificate{IPAddresses: []net.IP{net.ParseIP(site.host)}}).Certificate
		certificates = append(certificates, certificate.Leaf)
		web.roots.AddCert(certificate.Leaf)
		s.serve(site, certificate)
		return site
	}

	vendorBans, limit, firewall := newBans(), &soakLimit{soak: s}, &soakFirewall{soak: s, requests: map[string]int{}}
	web.banning = start(&inspectedSite{name: "banning", admit: newBans().admit})
	web.closed = start(&inspectedSite{name: "closed", admit: func(exit string, r *http.Request) bool {
		return isVendorExit(exit) && vendorBans.admit(exit, r)
	}})
	web.slow = start(&inspectedSite{name: "slow", pause: slowPause})
	web.paced = start(&inspectedSite{name: "paced", admit: func(string, *http.Request) bool {
		web.arrivals.add()
		return true
	}})
	web.metered = start(&inspectedSite{name: "metered"})
	web.limiting = start(&inspectedSite{name: "limiting", admit: limit.admit, rejection: http.StatusServiceUnavailable})
	web.firewalling = start(&inspectedSite{name: "firewalling", admit: firewall.admit, guard: firewall.guard})
	web.posted = start(&inspectedSite{name: "posted", admit: web.posts.admit})
	web.queued = start(&inspectedSite{name: "queued"})

	s.awaitSite(s.addSite("posted", fmt.Sprintf(`{hosts: [%s], repeatablePosts: [%s]}`, web.posted.host, repeatablePosts)), "True InUse []")
	// A new gateway has no control page for its first request, and without one a session gets the
	// blocked response. So these Sites name one.
	for _, site := range []*inspectedSite{web.banning, web.closed} {
		s.awaitSite(s.addSite(site.name, fmt.Sprintf(`{hosts: [%s], controlPath: /}`, site.host)), "True InUse []")
	}

	web.caFile = tempFile(s.T, "sites.crt", string(authority.Encode(certificates)))
	return web
}

// serve serves HTTP/1.1 and HTTP/2 over TLS, and sets the site's address.
func (s *soak) serve(site *inspectedSite, certificate tls.Certificate) {
	server := &http.Server{Handler: s.pages(site), ConnContext: withSiteConn, Protocols: &http.Protocols{}, ErrorLog: log.New(io.Discard, "", 0)}
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetUnencryptedHTTP2(true) // A siteConn has already decrypted the bytes.
	s.Cleanup(func() { server.Close() })
	site.address = listen(s.T, site.host+":0", func(l net.Listener) error { return server.Serve(siteListener{l, site, certificate}) })
}

type siteListener struct {
	net.Listener
	site        *inspectedSite
	certificate tls.Certificate
}

func (l siteListener) Accept() (net.Conn, error) {
	socket, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	if l.site.guard != nil {
		socket = l.site.guard(socket)
	}
	return newSiteConn(socket, l.certificate), nil
}

// pages sends each page in two halves.
func (s *soak) pages(site *inspectedSite) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		exit, _, _ := net.SplitHostPort(r.RemoteAddr)
		w.Header().Set("X-Exit", exit)
		conn := r.Context().Value(siteConnKey{}).(*siteConn)
		w.Header().Set("X-Fingerprint", conn.fingerprint())
		if conn.streams.Add(1) > 1 {
			s.count("concurrent_streams_at_sites", 1)
		}
		defer conn.streams.Add(-1)

		if site.admit != nil && !site.admit(exit, r) {
			w.WriteHeader(cmp.Or(site.rejection, http.StatusForbidden))
			return
		}

		page := pageOf(r.URL.Path)
		io.WriteString(w, page[:len(page)/2])
		http.NewResponseController(w).Flush()
		if site.pause > 0 {
			site.began.Store(exit, time.Now())
		}

		if !idle(r.Context(), site.pause) {
			site.cutOff.Store(r.URL.Path, true)
			panic(http.ErrAbortHandler)
		}
		io.WriteString(w, page[len(page)/2:])
	}
}

// isSendingThrough reports whether exit has just got the first half of a slow page.
func (site *inspectedSite) isSendingThrough(exit string) bool {
	at, found := site.began.Load(exit)
	return found && time.Since(at.(time.Time)) < slowPause/2
}

func (site *inspectedSite) wasCutOff(path string) bool {
	_, found := site.cutOff.LoadAndDelete(path)
	return found
}
