package kubernetes

import (
	"net/http"
	"os"
	"sync"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// rotating is an http.RoundTripper that reloads the credentials when the kubeconfig file changes.
// client-go reloads token and certificate files that a kubeconfig refers to, but not credentials
// that are embedded in it.
//
// A file that is unreadable or invalid is ignored. So is a file that names another server, because
// the existing instances are on the original server.
type rotating struct {
	file string
	// first is the configuration that was loaded at startup. Its server, dialer and transport
	// wrapper are kept across reloads.
	first *rest.Config

	mu   sync.Mutex
	seen os.FileInfo // the kubeconfig file when it was last read; nil before the first request
	with http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (r *rotating) RoundTrip(req *http.Request) (*http.Response, error) {
	return r.current().RoundTrip(req)
}

// CloseIdleConnections is called by http.Client.
func (r *rotating) CloseIdleConnections() {
	r.mu.Lock()
	defer r.mu.Unlock()
	closeIdle(r.with)
}

func closeIdle(t http.RoundTripper) {
	for t != nil {
		if c, ok := t.(interface{ CloseIdleConnections() }); ok {
			c.CloseIdleConnections()
			return
		}

		w, ok := t.(interface{ WrappedRoundTripper() http.RoundTripper })
		if !ok {
			return
		}
		t = w.WrappedRoundTripper()
	}
}

func (r *rotating) current() http.RoundTripper {
	now, err := os.Stat(r.file)
	r.mu.Lock()
	defer r.mu.Unlock()

	if err != nil || sameFile(r.seen, now) {
		return r.with
	}

	r.seen = now // Even if the file is invalid, do not read it again until it changes.
	config, err := clientcmd.BuildConfigFromFlags("", r.file)
	if err != nil || config.Host != r.first.Host {
		return r.with
	}

	config = settings(config)
	config.WrapTransport, config.Dial = r.first.WrapTransport, r.first.Dial
	next, err := rest.TransportFor(config)
	if err != nil {
		return r.with
	}

	closeIdle(r.with) // Open connections may be authenticated with the old client certificate.
	r.with = next
	return next
}

// sameFile reports whether two Stat results describe the same file with the same size and
// modification time.
func sameFile(before, now os.FileInfo) bool {
	return before != nil && os.SameFile(before, now) &&
		before.ModTime().Equal(now.ModTime()) && before.Size() == now.Size()
}
