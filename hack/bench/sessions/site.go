package main

import (
	"crypto/rand"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/test/limiter"
)

const (
	shopDomain = "shop.test"
	shopHost   = "www." + shopDomain
	cookieName = "sid"
	// A script logs in at loginPath, and then reads pages below accountPath. A browser loads
	// documents below documentPath.
	loginPath, accountPath, documentPath = "/login", "/account/", "/page/"
	// documentsPerAddress is low enough that each context is banned within its share of a row's loads.
	documentsPerAddress = 8
)

func isShop(host string) bool { return strings.HasSuffix(host, "."+shopDomain) }

// site serves all hosts. Those of the shop refuse a cookie from another address, and ban an address
// that asks for too many documents.
type site struct {
	mu sync.Mutex
	// owners maps each cookie to the address that it was given to.
	owners map[string]string
	// ban counts each document as a strike.
	ban *limiter.Ban
}

func newSite() *site {
	return &site{owners: map[string]string{}, ban: limiter.NewBan(documentsPerAddress+1, limiter.Forever)}
}

func (s *site) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	path := req.URL.Path
	w.Header().Set("Cache-Control", "no-store")
	switch {
	case isShop(req.Host) && !s.admit(w, req):
		http.Error(w, "Forbidden", http.StatusForbidden)
	case strings.HasPrefix(path, documentPath):
		serveDocument(w, strings.TrimPrefix(path, documentPath))
	case strings.HasPrefix(path, filePath):
		serveFile(w, path)
	case path == "/", path == loginPath, strings.HasPrefix(path, accountPath):
		send(w, "text/html", accountPage)
	default:
		http.NotFound(w, req)
	}
}

// admit reports whether the shop serves a request. It sets a cookie for a login, and for a document
// that is requested without one.
func (s *site) admit(w http.ResponseWriter, req *http.Request) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	address := harness.ExitOf(req)
	isDocument := strings.HasPrefix(req.URL.Path, documentPath)
	if isDocument {
		s.ban.Strike(address, time.Now())
	}
	if s.ban.Left(address, time.Now()) > 0 {
		return false
	}

	if cookie, err := req.Cookie(cookieName); err == nil {
		return s.owners[cookie.Value] == address
	}
	if isDocument || req.Method == http.MethodPost {
		value := rand.Text()
		s.owners[value] = address
		http.SetCookie(w, &http.Cookie{Name: cookieName, Value: value, Domain: shopDomain, Path: "/", Secure: true, HttpOnly: true, SameSite: http.SameSiteLaxMode})
	}
	return !strings.HasPrefix(req.URL.Path, accountPath)
}
