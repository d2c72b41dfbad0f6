package operator

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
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
)

// slowPause is how long the slow site stops in the middle of each page, so that a killed proxy cuts some off.
const slowPause = 400 * time.Millisecond

// soakWeb has the HTTPS sites of the inspected clients.
type soakWeb struct {
	// banning bans exits as a soakSite does. closed does so too, and also blocks the whole pool. The others block nobody.
	banning, closed, slow, paced, metered *inspectedSite
	// caFile verifies all of them.
	caFile   string
	arrivals soakArrivals
}

type inspectedSite struct {
	name, host, address string
	// cutOff has the paths whose response has lost its connection.
	cutOff sync.Map
	// began has the time at which each exit has last got the first half of a page.
	began sync.Map
}

func (s *soak) startWeb() *soakWeb {
	web := &soakWeb{}
	var certificates []*x509.Certificate
	start := func(name string, pause time.Duration, admit func(exit string, r *http.Request) bool) *inspectedSite {
		site := &inspectedSite{name: name, host: fmt.Sprint("127.0.212.", 211+len(certificates))}
		certificate := s.certificateFor(site.host)
		certificates = append(certificates, certificate.Leaf)
		server := &http.Server{Handler: site.pages(pause, admit), ErrorLog: log.New(io.Discard, "", 0)}
		s.Cleanup(func() { server.Close() })
		site.address = listen(s.T, site.host+":0", func(l net.Listener) error {
			return server.Serve(tls.NewListener(l, &tls.Config{Certificates: []tls.Certificate{certificate}}))
		})
		return site
	}
	everyone := func(string, *http.Request) bool { return true }
	poolBans, vendorBans := &soakSite{bannedUntil: map[string]time.Time{}}, &soakSite{bannedUntil: map[string]time.Time{}}
	web.banning = start("banning", 0, poolBans.admit)
	web.closed = start("closed", 0, func(exit string, r *http.Request) bool { return isVendorExit(exit) && vendorBans.admit(exit, r) })
	web.slow = start("slow", slowPause, everyone)
	web.paced = start("paced", 0, func(string, *http.Request) bool {
		web.arrivals.add()
		return true
	})
	web.metered = start("metered", 0, everyone)
	// A new gateway has no control for its first request, and a session without one gets the blocked response.
	for _, site := range []*inspectedSite{web.banning, web.closed} {
		s.awaitSite(s.addSite(site.name, fmt.Sprintf(`{hosts: [%s], controlPath: /}`, site.host)), "True InUse []")
	}
	web.caFile = tempFile(s.T, "sites.crt", string(authority.Encode(certificates)))
	return web
}

func (s *soak) certificateFor(address string) tls.Certificate {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	fatal(s.T, err)
	template := &x509.Certificate{IPAddresses: []net.IP{net.ParseIP(address)}, NotAfter: time.Now().AddDate(1, 0, 0)}
	encoded, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	fatal(s.T, err)
	leaf, err := x509.ParseCertificate(encoded)
	fatal(s.T, err)
	return tls.Certificate{Certificate: [][]byte{encoded}, PrivateKey: key, Leaf: leaf}
}

// pages sends each page in two halves.
func (site *inspectedSite) pages(pause time.Duration, admit func(exit string, r *http.Request) bool) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		exit, _, _ := net.SplitHostPort(r.RemoteAddr)
		w.Header().Set("X-Exit", exit)
		if !admit(exit, r) {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		page := pageOf(r.URL.Path)
		io.WriteString(w, page[:len(page)/2])
		http.NewResponseController(w).Flush()
		if pause > 0 {
			site.began.Store(exit, time.Now())
		}
		if !idle(r.Context(), pause) {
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
