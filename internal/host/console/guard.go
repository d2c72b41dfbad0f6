package console

import (
	"crypto/subtle"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"path"
	"strings"
)

const (
	contentPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; form-action 'self'; " +
		"base-uri 'none'; frame-ancestors 'none'"
	maxFormBytes = 4 << 10
	cookieName   = "epx-console"
)

// staticTypes replaces the host's table. On Windows, any program can change that table, and a
// browser rejects a style sheet of another type.
var staticTypes = map[string]string{
	".css": "text/css; charset=utf-8",
	".js":  "text/javascript; charset=utf-8",
	".svg": "image/svg+xml",
}

// ServeHTTP checks who is asking, and then serves a page or an action.
func (c *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", contentPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Cache-Control", "no-store")
	r.Body = http.MaxBytesReader(w, r.Body, maxFormBytes)

	reads, origin := r.Method == http.MethodGet || r.Method == http.MethodHead, r.Header.Get("Origin")
	switch {
	case !c.ownHost(r):
		http.Error(w, "The Host header does not name this console. Use localhost or its IP address.",
			http.StatusMisdirectedRequest)
	case origin != "" && origin != "http://"+r.Host:
		http.Error(w, "The Origin header does not name this console.", http.StatusForbidden)
	case reads && strings.HasPrefix(r.URL.Path, "/static/"):
		if kind, ok := staticTypes[path.Ext(r.URL.Path)]; ok {
			h.Set("Content-Type", kind)
		}
		http.FileServerFS(files).ServeHTTP(w, r)
	case r.Method == http.MethodGet && r.URL.Path == "/login":
		c.login(w, r)
	case !c.signedIn(r):
		render(w, http.StatusUnauthorized, "signin", nil, c.o.Run)
	case !reads && c.o.ReadOnly:
		http.Error(w, "This console is read-only.", http.StatusForbidden)
	case !reads && !equal(r.Header.Get("X-CSRF-Token"), c.csrf):
		http.Error(w, "The CSRF token is missing or outdated. Reload the page.", http.StatusForbidden)
	default:
		http.StripPrefix(c.home, c.mux).ServeHTTP(w, r)
	}
}

// ownHost defeats DNS rebinding, which needs a name that the attacker controls. The port may
// differ, as it does through an SSH tunnel.
func (c *Console) ownHost(r *http.Request) bool {
	host := (&url.URL{Host: r.Host}).Hostname()
	address, err := netip.ParseAddr(host)
	if err != nil {
		return host == "localhost"
	}
	local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return address.IsLoopback() || ok && local.AddrPort().Addr().Unmap() == address
}

func (c *Console) login(w http.ResponseWriter, r *http.Request) {
	if !c.links.redeem(r.URL.Query().Get("code")) {
		render(w, http.StatusUnauthorized, "signin", nil, c.o.Run)
		return
	}
	// Strict would drop the cookie from the redirect if the link was clicked on another site. No
	// GET changes anything.
	http.SetCookie(w, &http.Cookie{Name: cookieName, Value: c.session, Path: c.home + "/", HttpOnly: true, SameSite: http.SameSiteLaxMode}) //nolint:gosec // plain HTTP
	http.Redirect(w, r, c.home+"/", http.StatusSeeOther)
}

func (c *Console) signedIn(r *http.Request) bool {
	cookie, err := r.Cookie(cookieName)
	return err == nil && equal(cookie.Value, c.session) && strings.HasPrefix(r.URL.Path, c.home+"/")
}

func equal(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }
