package health

import (
	"bufio"
	"context"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unique"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// Prober makes one probe.
type Prober interface {
	// Probe blocks until the probe has ended, its timeout has passed or ctx ends.
	Probe(ctx context.Context, t Target) Result
}

// Target describes one probe: the proxy, and the URL to fetch through it.
type Target struct {
	// Key names the Proxy for tracing and measuring. It does not affect the probe.
	Key types.NamespacedName
	// Due is when the probe should have begun. It is for tracing and measuring, and does not affect
	// the probe.
	Due time.Time
	// Endpoint is the proxy's address.
	Endpoint fleet.Endpoint
	TLS      *v1alpha1.EndpointTLS
	// Credentials is nil if the proxy needs no credentials.
	Credentials *provider.Credentials
	// Rotating is nil unless the endpoint has many exits.
	Rotating *rotating.Spec
	// ReadsTunnels says that the vendor terminates TLS itself, so that a response inside a tunnel
	// can be the vendor's own error.
	ReadsTunnels bool
	// External says that a user has chosen the endpoint, so the DialPolicy applies to it.
	External bool
	// Listed says that the proxy is an entry of an imported list.
	Listed bool
	Probe  v1alpha1.Probe
	// ObserveCountry asks for Result.Country. It can be set without Probe.ObserveExit, because a
	// provider that reports the address reports no country.
	ObserveCountry bool
	// OnResponse, unless it is nil, gets each response of the probe URL, whatever its status. It
	// does not influence the result.
	OnResponse func(*Response)
}

// TargetOf returns the probe target that p describes.
func TargetOf(p *fleet.Proxy) Target {
	t := Target{
		Key:         p.Key,
		Endpoint:    p.Endpoint,
		TLS:         p.TLS,
		Credentials: p.Credentials,
		Rotating:    p.Rotating,
		External:    p.Mode == v1alpha1.ModeExternal,
		Listed:      p.Source != "",
		Probe:       p.Probe,
	}

	t.ReadsTunnels = p.Rotating.ReadsTunnels(p.SiteCA, p.Price.PerRequest)
	t.Probe.ObserveExit = p.Probe.ObserveExit && p.ExitAddress == ""
	t.ObserveCountry = p.ObservesCountry()
	return t
}

// Result is the outcome of one probe.
type Result struct {
	OK bool
	// Reason is one of the reasons of the Healthy condition.
	Reason string
	// Message is the same for the same outcome, free of secrets, valid UTF-8 and at most
	// MaxMessageBytes long.
	Message string
	// Latency is how long the whole probe took, or its last try if it made several.
	Latency time.Duration
	// Bytes counts what all tries have sent to the proxy and received from it.
	Bytes int64
	// Requests counts the tries that got as far as sending the request for the probe URL, apart
	// from those that ended in an error that the vendor does not bill.
	Requests int64
	// Exit is the IP address in the probe URL's response, if Probe.ObserveExit is set.
	Exit string
	// Country is the code of the country that the response named beside an address, if
	// Target.ObserveCountry asked for it.
	Country string
	// TargetRefused says that the proxy forwarded the request, and the probe URL responded with
	// 401, 403 or 429. That is a failure, although it says little about the proxy.
	TargetRefused bool
	// AtProxy says that the proxy could not be reached or rejected the credentials. The probe URL
	// cannot be the cause of such a failure.
	AtProxy bool
	// AtVia says that ProberOptions.Via, the proxy through which all other proxies are reached, has
	// failed. The result is then Inconclusive.
	AtVia bool
	// OutOfSockets says that this process could not open a socket. The result is then Inconclusive.
	OutOfSockets bool
	// Unpaid says that the proxy has asked for payment, or that its vendor has called the account
	// exhausted.
	Unpaid bool
	// Symptom is set for each failure of a Managed proxy.
	Symptom fleet.Symptom
	// Inconclusive says that the probe was interrupted, or that this process ran out of file
	// descriptors. Such a result says nothing about the proxy.
	Inconclusive bool

	// quoted is like Message, but has the words of the proxy's error response. It can be empty.
	quoted string
	// unexpectedStatus is the status of the probe URL's response if that is why the probe has failed.
	unexpectedStatus int
	// compared says that further connections were made in order to confirm Country.
	compared bool
	// comparison is what those connections have shown.
	comparison ExitComparison
}

// MayBeProbeURL reports whether another probe URL is worth suggesting after the failure r.
func (r *Result) MayBeProbeURL() bool { return !r.AtProxy && !r.Unpaid }

// ProberOptions configure a TunnelProber. The zero value is usable.
type ProberOptions struct {
	// DialPolicy can reject the address of an External endpoint. It gets the resolved address just
	// before the dial, and its errors appear in conditions. nil allows every address.
	DialPolicy func(netip.Addr) error
	// Resolver resolves the host names of endpoints. nil selects the system's resolver.
	Resolver *net.Resolver
	// Via is the proxy through which all other proxies are reached, as in upstream.Dialer.
	Via *upstream.Via
	// QuotesRefusals adds to Result.Text the words with which a proxy refuses a probe. It must not be
	// set where tenants choose the endpoints, because they could read the words of a private service.
	QuotesRefusals bool
	// Clock measures latencies. nil selects the real clock, which timeouts always use.
	Clock clock.PassiveClock
}

// TunnelProber opens a new connection to the proxy for each probe. It ignores the proxy variables of the
// environment.
type TunnelProber struct {
	dialer  upstream.Dialer
	clock   clock.PassiveClock
	roots   upstream.Roots
	lastURL atomic.Pointer[probeURL]
	readers sync.Pool // holds *bufio.Reader, which would be half of a plain probe's allocations
	// quotesRefusals is as in ProberOptions.
	quotesRefusals bool
}

var _ Prober = (*TunnelProber)(nil)

// NewProber returns a prober.
func NewProber(o ProberOptions) *TunnelProber {
	if o.Clock == nil {
		o.Clock = clock.RealClock{}
	}
	return &TunnelProber{
		dialer: upstream.Dialer{Policy: o.DialPolicy, Resolver: o.Resolver, Now: o.Clock.Now, Via: o.Via},
		clock:  o.Clock,

		quotesRefusals: o.QuotesRefusals,
	}
}

// withoutObjectAdvice removes advice about the spec from the message for an entry of an imported
// list, whose user has written no Proxy object.
var withoutObjectAdvice = strings.NewReplacer(
	", or the spec.auth Secret", "",
	", or set spec.auth", "",
	"; check spec.endpoint.tls", "",
	"spec.healthCheck.url", "--probe-url",
)

// Probe implements Prober. The connection is closed when it returns.
func (p *TunnelProber) Probe(ctx context.Context, t Target) Result {
	got, begin, failed := p.probe(ctx, &t)
	r := Result{
		OK:      true,
		Reason:  v1alpha1.ReasonProbeSucceeded,
		Message: answered(got.status),
		Exit:    got.exit,
		Country: got.country,
	}
	if t.Probe.ObserveExit && got.exit == "" {
		r.Message += noExit
	}

	if failed != nil {
		r = Result{
			Reason:        failed.reason,
			Message:       failed.text(),
			TargetRefused: failed.targetRefused,
			AtProxy:       failed.atProxy || failed.reason == v1alpha1.ReasonProxyAuthFailed,
			AtVia:         failed.atVia,
			OutOfSockets:  failed.outOfSockets,
			Unpaid:        failed.unpaid,
			Inconclusive:  failed.inconclusive,

			unexpectedStatus: failed.unexpectedStatus,
		}
		if !t.External {
			r.addSymptom(failed)
		}
		if t.Listed {
			r.Message = withoutObjectAdvice.Replace(r.Message)
			failed.loginAdvice = withoutObjectAdvice.Replace(failed.loginAdvice)
		}
		if failed.words != "" {
			r.quoted = clean(failed.addWords(r.Message))
		}
	}

	r.Message = unique.Make(clean(r.Message)).Value() // interned, because most verdicts have the same message
	r.Bytes = got.bytes
	r.Requests = got.requests
	r.Latency = p.clock.Since(begin)
	return r
}

func (p *TunnelProber) probe(ctx context.Context, t *Target) (got answer, began time.Time, failed *failure) {
	timeout := t.Probe.Timeout
	if timeout <= 0 {
		timeout = v1alpha1.DefaultProbeTimeout
	}

	deadline := time.Now().Add(timeout)
	if sooner, ok := ctx.Deadline(); ok && sooner.Before(deadline) {
		deadline = sooner
	}

	via := t.Endpoint.Upstream(t.TLS, t.Credentials, t.External)
	if t.Rotating != nil {
		return p.tryExits(ctx, t, via, deadline)
	}
	if t.Listed {
		return p.tryConnections(ctx, t, via, deadline)
	}

	began = p.clock.Now()
	got, failed = p.try(ctx, t, via, deadline)
	return got, began, failed
}

// try fetches the probe URL over one connection to via.
func (p *TunnelProber) try(
	parent context.Context, t *Target, via proxyspec.Proxy, deadline time.Time,
) (got answer, failed *failure) {
	parsed, err := p.parseCached(t.Probe.URL)
	if err != nil {
		// The error is not wrapped, because the URL's query may hold a token.
		return answer{}, &failure{
			reason:  v1alpha1.ReasonBadResponse,
			message: "spec.healthCheck.url is not a valid http or https URL",
		}
	}
	ctx, cancel := context.WithDeadline(parent, deadline)
	defer cancel()
	dialled := t.Endpoint
	dialled.Port = int32(via.Port)
	conn, err := p.dialer.Dial(ctx, &via, deadline)
	if err != nil {
		failed = dialFailure(parent, dialled, err)
		failed.atProxy, failed.dialErr = true, err
		return answer{}, failed
	}
	defer func() {
		conn.Cut()
		sent, received := conn.TakeTraffic()
		got.bytes = sent + received
	}()
	// The socket's deadline bounds all later steps, so no goroutine has to wait for the timeout.
	if err := conn.SetDeadline(deadline); err != nil {
		return answer{}, dialFailure(parent, dialled, err)
	}
	defer interruptWith(parent, conn)()

	reader, ok := p.readers.Get().(*bufio.Reader)
	if !ok {
		reader = bufio.NewReader(nil)
	}
	defer func() { reader.Reset(nil); p.readers.Put(reader) }()
	x := &exchange{
		conn: conn, via: &via, answer: reader, url: parsed, target: *t, roots: &p.roots, now: p.clock.Now,
		quotesRefusals: p.quotesRefusals,
	}
	got, failed = x.run()
	if failed != nil && parent.Err() != nil {
		failed = interrupted()
	}
	got.requests = x.requests
	return got, failed
}

// interruptWith makes conn fail once ctx ends. After undo has returned, ctx no longer affects conn.
func interruptWith(ctx context.Context, conn net.Conn) (undo func()) {
	done := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(done)
		_ = conn.SetDeadline(time.Unix(1, 0))
	})
	return func() {
		if !stop() {
			<-done
		}
	}
}
