package server

import (
	"net/http"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/connlimit"
)

const (
	healthzPath  = "/healthz"
	maxBodyBytes = 64 << 10
)

// middleware has the steps that every request to the public API passes before its route.
type middleware struct {
	o       *Options
	auth    *authenticator
	running runningRequests
}

// wrap returns routes wrapped in all middleware. A request passes the middleware from left to right.
func (m *middleware) wrap(routes handler) handler {
	return m.measured(traced(m.logged(bounded(m.authenticated(m.fairlyShared(routes))))))
}

// logged writes one log line per request. It omits the path, query and headers, because they are
// the client's data.
func (m *middleware) logged(next handler) handler {
	return func(x *exchange, r *http.Request) {
		log := x.log.V(1)
		if !log.Enabled() {
			next(x, r)
			return
		}

		start := m.o.Clock.Now()
		defer func() {
			status := x.status
			if status == 0 {
				status = http.StatusInternalServerError
			}
			log.Info("request", "method", knownMethod(r.Method), "route", x.route, "status", status,
				"duration", m.o.Clock.Since(start).String())
		}()
		next(x, r)
	}
}

func knownMethod(method string) string {
	if slices.Contains([]string{
		http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete,
		http.MethodConnect, http.MethodOptions, http.MethodTrace,
	}, method) {
		return method
	}
	return "other"
}

// bounded rejects a request whose Content-Length is too large, and makes reading fail if a body
// turns out to be too large.
func bounded(next handler) handler {
	return func(x *exchange, r *http.Request) {
		if r.Body != http.NoBody {
			x.body = &incoming{ReadCloser: r.Body}
			r.Body = x.body
		}

		if r.ContentLength > maxBodyBytes {
			x.Header().Set("Connection", "close")
			x.fail(tooLarge())
			return
		}
		r.Body = http.MaxBytesReader(x.ResponseWriter, r.Body, maxBodyBytes)
		next(x, r)
	}
}

// authenticated rejects requests that have no known principal. /healthz needs no token.
func (m *middleware) authenticated(next handler) handler {
	return func(x *exchange, r *http.Request) {
		if r.URL.Path != healthzPath {
			principal, presented, ok := m.auth.principal(r.Header.Values("Authorization"))
			if !ok {
				x.unauthorized(presented)
				return
			}
			x.principal = principal
			x.shared = m.auth.shared()
			connlimit.Of(r).Prove()
		}
		next(x, r)
	}
}
