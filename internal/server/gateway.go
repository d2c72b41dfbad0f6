package server

import (
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/connlimit"
	"github.com/egress-proxies/egress-proxies-operator/internal/rotating"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

const (
	minGatewayToken     = 16
	maxGatewayBodyBytes = 16 << 20
	maxGatewayWait      = 300 * time.Second
)

// GatewayOptions configure the routes for gateways.
type GatewayOptions struct {
	// Token is what gateways authenticate with. It also keys the passwords of /v1/access.
	Token string
	// URL is what /v1/access advertises. It can be empty.
	URL string
	// ExternalAllow are the internal networks in which External proxies may be dialled.
	ExternalAllow []netip.Prefix
	// Probe asks for an early probe of a proxy. It must not block, and can be nil.
	Probe func(types.NamespacedName)
	// Working is told of a proxy through which a site has just sent data, according to a gateway or to the holder of a lease. It must not
	// block, and can be nil.
	Working func(types.NamespacedName)
	// SiteSupport is told which fields of Sites each connected gateway applies. It can be nil.
	SiteSupport *site.Support
}

func (o *GatewayOptions) check(apiToken string) error {
	switch {
	case o.Token == "":
	case len(o.Token) < minGatewayToken || strings.ContainsFunc(o.Token, func(c rune) bool { return c <= ' ' || c > '~' }):
		return errors.New("GATEWAY_TOKEN must be at least 16 visible ASCII characters, without a trailing newline")
	case o.Token == apiToken:
		return errors.New("GATEWAY_TOKEN must differ from DISCOVERY_TOKEN, because it gives access to the credentials of all proxies")
	}
	return nil
}

func (s *Server) servesGateways() bool { return s.o.Gateway.Token != "" && s.auth.required() }

func noGateway() *apiError {
	return notFound("this operator serves no gateway; set GATEWAY_TOKEN, and DISCOVERY_TOKEN or --token-file")
}

// withGateways serves the private routes of gateways, and leaves all others to next.
func (s *Server) withGateways(next handler) handler {
	want := sha256.Sum256([]byte(s.o.Gateway.Token))
	routes := map[string]func(x *exchange, r *http.Request, gateway string){
		"GET " + gatewayapi.WatchPath: s.watch, "POST " + gatewayapi.LeasePath: s.leaseForGateway, "POST " + gatewayapi.ReportPath: s.takeReport,
		"POST " + gatewayapi.SignPath: s.signForGateway, "POST " + gatewayapi.PacePath: s.grantTurns, "POST " + gatewayapi.RecentPath: s.takeRecent,
	}
	return func(x *exchange, r *http.Request) {
		if !strings.HasPrefix(r.URL.Path, gatewayapi.Prefix) {
			next(x, r)
			return
		}
		x.began = s.o.Clock.Now()
		got, presented := bearerHash(r.Header.Values("Authorization"))
		route, id := routes[r.Method+" "+r.URL.Path], r.URL.Query().Get("id")
		switch {
		case !s.servesGateways():
			x.Header().Set("Connection", "close")
			x.fail(noGateway())
		case !presented || subtle.ConstantTimeCompare(got[:], want[:]) != 1:
			x.unauthorized(presented)
		case route == nil:
			x.fail(notFound("the API has no such path"))
		case !gatewayapi.ValidSession(id):
			x.fail(invalid("id must be 1 to 64 URL-safe characters"))
		case !s.o.Leading():
			x.fail(notLeader())
		default:
			connlimit.Of(r).Prove()
			route(x, r, id)
		}
	}
}

// readMessage decodes the body of r, or responds with an error and returns false.
func readMessage(x *exchange, r *http.Request, into any) bool {
	if json.UnmarshalRead(http.MaxBytesReader(x.ResponseWriter, r.Body, maxGatewayBodyBytes), into) != nil {
		x.fail(invalid("the body is not a valid message"))
		return false
	}
	return true
}

func (s *Server) leaseForGateway(x *exchange, r *http.Request, gateway string) {
	var in gatewayapi.LeaseRequest
	if !readMessage(x, r, &in) {
		return
	}
	req := lease.Request{
		Query: lease.Query{
			Namespaces: in.Filter.Namespaces, Selector: in.Filter.Selector, Target: in.Host, Prefer: lease.PreferRotation, Schemes: lease.AllSchemes,
		},
		Principal: in.Principal.Name, Shared: s.auth.shared(), Gateway: gateway, TTL: in.TTL.Duration(), Wait: min(in.Wait.Duration(), maxGatewayWait),
		Bars: in.Bars,
	}
	if len(in.Avoid) > 0 && !in.WaitForOther {
		req.Wait = 0
	}
	for _, name := range in.Avoid {
		key, _ := object(name)
		req.Avoid = append(req.Avoid, key)
	}
	req.Session.MoveTo, _ = object(in.MoveTo)
	if in.Session != "" {
		previous, _ := object(in.Previous)
		req.Session = lease.Session{
			ID: in.Session, Selector: fingerprint(req.Query), Target: in.Target, Strict: in.Strict, Previous: previous, Replaces: in.Replaces,
			MoveTo: req.Session.MoveTo,
		}
		if e := in.PreviousExit; e != nil {
			req.Session.PreviousExit = &lease.VendorExit{Exit: e.Exit, Expires: x.began.Add(e.Left.Duration())}
		}
	}
	var granted lease.Lease
	var err error = &lease.NoMatchError{}
	if who := (Principal{Namespaces: in.Principal.Namespaces, Selector: in.Principal.Selector}); who.admits(&req.Query) {
		control := http.NewResponseController(x)
		_ = control.SetReadDeadline(time.Time{}) // it would end the wait
		_ = control.SetWriteDeadline(time.Now().Add(max(req.Wait, 0) + s.o.WriteTimeout))
		x.waits = req.Wait > 0
		granted, err = s.o.Ledger.Acquire(r.Context(), req)
	}
	s.answerGateway(x, granted, err)
}

func (s *Server) answerGateway(x *exchange, granted lease.Lease, err error) {
	var refused *lease.NoMatchError
	out, outcome := gatewayapi.LeaseResponse{}, outcomeOf(err)
	switch {
	case err == nil:
		outcome = OutcomeGranted
		out = gatewayapi.LeaseResponse{
			Epoch: s.o.Ledger.Epoch(), ID: granted.ID, Proxy: granted.Key.ID(), Name: granted.Proxy.Key.String(),
			Valid: gatewayapi.MillisOf(granted.GatewayUntil.Sub(x.began)),
		}
		if e := granted.Exit; e != nil {
			out.Exit = &gatewayapi.VendorExit{Exit: e.Exit, Left: gatewayapi.MillisOf(e.Expires.Sub(s.o.Clock.Now()))}
		}
	case errors.As(err, &refused):
		s.o.Metrics.NoMatch(causeOf(refused))
		if outcome, out.Refusal = OutcomeNoMatch, gatewayapi.NothingFree; !refused.Temporary() {
			out.Refusal = gatewayapi.NothingMatches
		}
	case errors.Is(err, lease.ErrSessionMismatch):
		out.Refusal = gatewayapi.SessionMismatch
	case errors.Is(err, lease.ErrSessionLost):
		out.Refusal = gatewayapi.SessionLost
	case errors.Is(err, lease.ErrOverloaded):
		out.Refusal = gatewayapi.Overloaded
	default:
		if errors.Is(err, lease.ErrStoreUnavailable) { // it is no refusal, so that the gateway keeps trying for as long as the request waits
			s.acquired(x, outcome)
		}
		x.fail(ofLedger(err))
		return
	}
	s.acquired(x, outcome)
	x.json(http.StatusOK, out)
}

func (s *Server) takeReport(x *exchange, r *http.Request, gateway string) {
	var in gatewayapi.Report
	if !readMessage(x, r, &in) {
		return
	}
	report := lease.GatewayReport{
		Gateway: gateway, Uncounted: in.Uncounted, Open: in.Open, Unleased: in.Unleased, Release: in.Release, Leaving: in.Leaving,
		Extend: map[string]time.Duration{}, Blocked: blocksOf(&in), MovedUp: movedUpOf(&in), Shared: s.auth.shared(),
		Bans: bansOf(in.Bans), Lifted: bansOf(in.Lifted),
	}
	for _, e := range in.Spent {
		if rotating.ValidName(e.Name) {
			report.Spent = append(report.Spent, lease.SpentExit{Name: e.Name, Principal: e.Principal})
		}
	}
	for _, u := range in.Usage {
		if key, ok := object(u.Proxy); ok {
			report.Used = append(report.Used, key)
		}
	}
	if in.Epoch == s.o.Ledger.Epoch() {
		report.Version = in.Version
	}
	for id, ttl := range in.Extend {
		report.Extend[id] = ttl.Duration()
	}
	extended, err := s.o.Ledger.ReportGateway(r.Context(), report)
	if err != nil {
		x.fail(ofLedger(err))
		return
	}
	for _, name := range in.Probe {
		if key, ok := object(name); ok && s.o.Gateway.Probe != nil {
			s.o.Gateway.Probe(key)
		}
	}
	for _, name := range in.Working {
		if key, ok := object(name); ok {
			s.o.Gateway.Working(key)
		}
	}
	for _, u := range s.receipts.uncounted(gateway, &in, s.o.Clock.Now()) {
		s.countUsage(&u)
	}
	s.findings.record(gateway, &in, s.o.Clock.Now())
	out := gatewayapi.ReportResponse{Extended: map[string]gatewayapi.Millis{}, Gateways: int(s.watchers.Load())}
	out.Pauses = s.pauses.exchange(gateway, &in, s.o.Clock.Now())
	out.Allowances = s.o.Budgets.Settle(gateway, in.Spending, in.Leaving, s.o.Clock.Now())
	for id, ttl := range extended {
		out.Extended[id] = gatewayapi.MillisOf(ttl)
	}
	x.json(http.StatusOK, out)
}
