package demovendor

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"regexp"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
)

const (
	maxUsernameLength = 255
	dialTimeout       = 5 * time.Second
)

var (
	grammar  = regexp.MustCompile(`^customer-(.+?)(?:-cc-[A-Za-z]{2})?(?:-sessid-([A-Za-z0-9]+))?(?:-sesstime-[0-9]+)?$`)
	loopback = forwardproxy.DestinationPolicy{Allow: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}}

	exhausted = failure(http.StatusProxyAuthRequired, "http_request_denied",
		"The account has reached its traffic limit")
	noExit     = failure(http.StatusBadGateway, "destination_unavailable", "No exit is available for this session")
	restricted = failure(http.StatusForbidden, "http_request_denied", "Access denied: restricted target")
)

func failure(status int, code, description string) *message.Failure {
	return &message.Failure{
		Status: status,
		Code:   code,
		Text:   description,
		Fields: []message.Field{{Name: "X-Error-Description", Value: description}},
	}
}

// ID returns the ID in a user name, or "" if it has none.
func ID(username string) string {
	_, id := parse(username)
	return id
}

// parse returns empty strings for a user name of another form.
func parse(username string) (user, id string) {
	parts := grammar.FindStringSubmatch(username)
	if parts == nil {
		return "", ""
	}
	return parts[1], parts[2]
}

type backend struct{ *Vendor }

// Admit implements forwardproxy.Backend.
func (b backend) Admit(username, password string, ok bool) (forwardproxy.Route, *message.Failure) {
	if !ok || len(username) > maxUsernameLength {
		return nil, forwardproxy.Unauthenticated
	}

	b.record(username)
	user, id := parse(username)
	if !forwardproxy.EqualCredentials(user, password, b.username, b.password) {
		return nil, forwardproxy.Unauthenticated
	}

	faults := b.faults.Load()
	if faults.Exhausted {
		return nil, exhausted
	}
	return &route{exits: &b.exits, faults: faults, id: id}, nil
}

// route makes one connection for one tunnel or plain request.
type route struct {
	forwardproxy.Direct
	exits  *exits
	faults *Faults
	id     string
}

// RoundTrip implements forwardproxy.Route.
func (r *route) RoundTrip(ctx context.Context, req *message.Request) (*message.Response, *message.Failure) {
	switch {
	case strings.EqualFold(req.Host, r.faults.Restricted):
		return nil, restricted
	case r.faults.NoExit != nil && r.faults.NoExit(r.id):
		return nil, noExit
	case !isLoopback(req.Host):
		return nil, forwardproxy.Classify(forwardproxy.ErrDestinationRefused)
	}

	r.Direct = forwardproxy.Direct{Dial: forwardproxy.NewDialer(loopback, r.exits.of(r.id), 0), Timeout: dialTimeout}
	return r.Direct.RoundTrip(ctx, req)
}

// isLoopback resolves no name, so that not even a DNS query leaves the host.
func isLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }
