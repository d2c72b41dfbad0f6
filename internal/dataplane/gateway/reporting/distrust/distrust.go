// Package distrust notices that a principal's clients keep rejecting the certificates that the
// gateway presents in order to inspect TLS. Such a client gets no page, and makes no request that
// the usage could show.
package distrust

import (
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

const (
	// leastRejections is how many rejections of the certificate are needed for a finding.
	leastRejections = 3
	// memory bounds the time between two rejections of the gateway's certificate that count
	// together. A finding ends when there has been no such rejection for that long.
	memory = time.Minute
	// promptDeparture is the time within which a client disconnects if it rejects a certificate
	// after the TLS handshake. Browsers keep unused connections for longer.
	promptDeparture = 5 * time.Second
)

// Tunnel is an inspected tunnel that has ended before its first request.
type Tunnel struct {
	Principal string
	Namespace string
	Host      string
	Opened    time.Time
}

// Table records, for each principal, how often its clients have rejected the gateway's certificate.
// It is safe for concurrent use, and the zero value is empty.
type Table struct {
	mu          sync.Mutex
	byPrincipal map[string]*record
}

type record struct {
	// accepted is when a client has last sent a request over a new connection.
	accepted time.Time
	// alerts counts the certain rejections of the gateway's certificate, in which a client sent a
	// TLS alert.
	alerts int
	// departures counts the suspected rejections of the gateway's certificate, in which a client
	// disconnected without giving a reason.
	departures int
	first      time.Time
	last       time.Time
	example    Tunnel
}

func (t *Table) recordLocked(principal string) *record {
	if t.byPrincipal == nil {
		t.byPrincipal = map[string]*record{}
	}
	if t.byPrincipal[principal] == nil {
		t.byPrincipal[principal] = &record{}
	}
	return t.byPrincipal[principal]
}

// Accepted notes that a client of principal trusts the CA. It clears the suspected rejections,
// because the principal's other connections may simply not have been needed.
func (t *Table) Accepted(principal string, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.recordLocked(principal)
	r.accepted = now
	r.departures = 0
}

// Rejected notes that a client has ended its TLS handshake with an alert. That counts as a
// rejection of the CA even while other clients of the principal work.
func (t *Table) Rejected(tunnel Tunnel, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.recordLocked(tunnel.Principal)
	r.note(tunnel, now)
	r.alerts++
}

// Left notes that a client has closed its tunnel without giving a reason. That counts as a
// rejection of the CA only if the client left at once, and no client of the principal works.
func (t *Table) Left(tunnel Tunnel, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.recordLocked(tunnel.Principal)
	if now.Sub(tunnel.Opened) < promptDeparture && now.Sub(r.accepted) >= memory {
		r.note(tunnel, now)
		r.departures++
	}
}

// note records the time of a rejection. It keeps the first tunnel of a series of rejections as the
// example, so that a broad crawl has one finding that stays the same.
func (r *record) note(tunnel Tunnel, now time.Time) {
	if r.alerts+r.departures == 0 || now.Sub(r.last) >= memory {
		*r = record{accepted: r.accepted, first: now, example: tunnel}
	}
	r.last = now
}

// AddFindings adds one finding for each principal whose clients keep rejecting the CA, and forgets
// the principals that have been inactive.
func (t *Table) AddFindings(report *gatewayapi.Report, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for principal, r := range t.byPrincipal {
		isCurrent := now.Sub(r.last) < memory
		if !isCurrent && now.Sub(r.accepted) >= memory {
			delete(t.byPrincipal, principal)
		}

		// A client that sends a TLS alert also disconnects, so the two counts overlap and are not added.
		if isCurrent && max(r.alerts, r.departures) >= leastRejections &&
			len(report.Findings) < gatewayapi.MaxFindings {
			report.Findings = append(report.Findings, gatewayapi.Finding{
				Namespace: r.example.Namespace, Host: r.example.Host,
				Principal: principal, Conclusion: gatewayapi.RejectsCA,
				Unsure: r.alerts < leastRejections, For: gatewayapi.MillisOf(now.Sub(r.first)),
			})
		}
	}
}
