package operator

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

// banEvery is the number of pages after which a site bans the exit that sends the next request.
const banEvery = 100

// soakSite bans exits, and records the requests that reach it through an exit whose ban the
// operator has acknowledged.
type soakSite struct {
	address string

	mu          sync.Mutex
	pages       int
	bannedUntil map[string]time.Time
	bans        map[string][]soakBan
	afterBan    []requestAfterBan
}

// soakBan lasts from the response to a report until the earliest time at which its cooldown can end.
type soakBan struct {
	period
	proxy, session string
}

type requestAfterBan struct {
	soakBan
	exit, path    string
	connected, at time.Time
}

type connectedKey struct{}

func (s *soak) startSites() (sites []*soakSite) {
	for i := range 3 {
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.212.%d:0", 201+i))
		fatal(s.T, err)
		site := &soakSite{address: l.Addr().String(), bannedUntil: map[string]time.Time{}, bans: map[string][]soakBan{}}
		server := &http.Server{Handler: site, ConnContext: func(ctx context.Context, _ net.Conn) context.Context {
			return context.WithValue(ctx, connectedKey{}, time.Now())
		}}
		go server.Serve(l)
		s.Cleanup(func() { server.Close() })
		sites = append(sites, site)
	}
	return sites
}

func pageOf(path string) string { return strings.Repeat(path+"\n", 1000) }

func (s *soakSite) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	exit, _, _ := net.SplitHostPort(r.RemoteAddr)
	if w.Header().Set("X-Exit", exit); s.admit(exit, r) {
		io.WriteString(w, pageOf(r.URL.Path))
	} else {
		w.WriteHeader(http.StatusForbidden)
	}
}

func (s *soakSite) admit(exit string, r *http.Request) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if i := slices.IndexFunc(s.bans[exit], func(b soakBan) bool { return b.contains(now) }); i >= 0 {
		s.afterBan = append(s.afterBan, requestAfterBan{s.bans[exit][i], exit, r.URL.Path, r.Context().Value(connectedKey{}).(time.Time), now})
	}

	if now.Before(s.bannedUntil[exit]) {
		return false
	}
	if s.pages++; s.pages%banEvery == 0 {
		s.bannedUntil[exit] = now.Add(soakCooldown)
		return false
	}
	return true
}

func (s *soakSite) acknowledged(exit string, b soakBan) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.bans[exit] = append(s.bans[exit], b)
}

// checkBans counts the requests that arrived more than a second after a ban. A ban also closes open
// connections, so requests on those count too.
func (s *soak) checkBans(sites []*soakSite) {
	var onNew, onOpen, inOutage float64
	var worst time.Duration
	for _, site := range sites {
		site.mu.Lock()
		requests := site.afterBan
		site.mu.Unlock()
		for _, r := range requests {
			delay := r.at.Sub(r.from)
			if worst = max(worst, delay); delay <= time.Second {
				continue
			}
			switch {
			case slices.ContainsFunc(s.outages, func(p period) bool { return p.contains(r.at) }):
				inOutage++
			case r.connected.Sub(r.from) > time.Second:
				onNew++
			default:
				onOpen++
			}
			if onNew+onOpen+inOutage <= 20 {
				s.Logf("%s%s came through %s at %s on a connection from %s; the ban of %s (session %q) was acknowledged at %s",
					site.address, r.path, r.exit, clockOf(r.at), clockOf(r.connected), r.proxy, r.session, clockOf(r.from))
			}
		}
	}

	s.atMost("late_requests_on_new_connections", onNew, 0)
	s.atMost("late_requests_on_open_connections", onOpen, 0)
	s.print("late_requests_without_leader", inOutage)
	s.print("worst_ban_delay_seconds", worst.Seconds())
}
