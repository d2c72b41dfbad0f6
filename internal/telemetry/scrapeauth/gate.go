package scrapeauth

import (
	"context"
	"crypto/sha256"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/go-logr/logr"
	"golang.org/x/sync/singleflight"
	"golang.org/x/time/rate"
	"k8s.io/apimachinery/pkg/util/cache"
	authenticationv1 "k8s.io/client-go/kubernetes/typed/authentication/v1"
	authorizationv1 "k8s.io/client-go/kubernetes/typed/authorization/v1"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/connlimit"
)

const (
	// UnknownPerSecond limits how often the API server is asked to review bearer tokens that it has
	// not allowed recently.
	UnknownPerSecond = 5
	// unknownBurst is the burst size of the rate limit on asking the API server to review bearer
	// tokens that it has not allowed recently.
	unknownBurst = 10
	// allowedFor is how long the API server's decision to allow a token is cached, and so how long
	// a metrics scraper keeps access after it has lost its permission. Kubernetes' own delegated
	// authorization uses 5 minutes.
	allowedFor = time.Minute
	// refusedFor is how long the API server's decision to reject a token is cached.
	refusedFor = 10 * time.Second
	// knownFor is how long a bearer token that the API server has allowed stays exempt from the
	// rate limit on token reviews. For the same time, the token is accepted while the API server
	// cannot review it, because the metrics are needed most during such an outage.
	knownFor = time.Hour
	// answers is the largest number of the API server's authorization results that are cached,
	// which bounds their memory.
	answers = 1024
	// known is the largest number of recently admitted tokens that are remembered. Only clients
	// that were admitted take up this memory.
	known         = 256
	reviewTimeout = 10 * time.Second
	// knownTimeout bounds the API server's review of a bearer token that was allowed recently. If
	// the review times out or returns an error, the token is still accepted. The timeout is well
	// below the 10 s for which Prometheus waits.
	knownTimeout = 3 * time.Second
	// maxToken is the size of the largest token that is sent to the API server. Service account
	// tokens have about 1 KiB.
	maxToken = 8 << 10
)

// Options configure a Gate.
type Options struct {
	Authentication authenticationv1.AuthenticationV1Interface
	Authorization  authorizationv1.AuthorizationV1Interface
	Clock          clock.PassiveClock
	Log            logr.Logger
}

// Gate authorizes HTTP requests with the API server, and caches the results. It is safe for
// concurrent use.
type Gate struct {
	o Options
	// answered caches the result of each review of a token by the API server, as an HTTP status.
	answered *cache.LRUExpireCache
	// letIn holds the combinations of token, verb and path that the API server has allowed within
	// knownFor.
	letIn   *cache.LRUExpireCache
	unknown *rate.Limiter
	flights singleflight.Group
}

// New returns a Gate with empty caches.
func New(o Options) *Gate {
	return &Gate{
		o: o, answered: cache.NewLRUExpireCacheWithClock(answers, o.Clock),
		letIn:   cache.NewLRUExpireCacheWithClock(known, o.Clock),
		unknown: rate.NewLimiter(UnknownPerSecond, unknownBurst),
	}
}

// errBusy says that a bearer token was not sent to the API server for review, because the rate
// limit for unknown tokens has been reached.
var errBusy = errors.New("too many unknown tokens")

// Wrap returns a handler that passes only authorized requests to next. It responds with 401 if
// there is no token that the cluster knows, with 403 if the token's user lacks permission, and with
// 429 while too many unknown tokens arrive. It responds with 503 if the API server cannot review a
// token that was not admitted during the last hour. A request waits for up to 10 s.
func (g *Gate) Wrap(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch status, err := g.status(r); {
		case errors.Is(err, errBusy):
			w.Header().Set("Retry-After", "1")
			refuse(w, http.StatusTooManyRequests)
		case err != nil:
			// Log at debug level, because any client that reaches the port can cause this error
			// while the API server does not respond.
			g.o.Log.V(1).Info("cannot authorize a metrics request because the API server review failed",
				"error", err.Error())
			refuse(w, http.StatusServiceUnavailable)
		case status == http.StatusOK:
			connlimit.Of(r).Prove()
			next.ServeHTTP(w, r)
		case status == http.StatusUnauthorized:
			w.Header().Set("WWW-Authenticate", "Bearer")
			refuse(w, status)
		default:
			refuse(w, status)
		}
	})
}

func refuse(w http.ResponseWriter, status int) { http.Error(w, http.StatusText(status), status) }

// question is the cache key of one review by the API server. It holds only a hash of the token.
type question struct {
	token [sha256.Size]byte
	verb  string
	path  string
}

func (g *Gate) status(r *http.Request) (int, error) {
	token, ok := bearer(r)
	if !ok {
		return http.StatusUnauthorized, nil
	}

	q := question{sha256.Sum256([]byte(token)), strings.ToLower(r.Method), r.URL.Path}
	if status, ok := g.answered.Get(q); ok {
		return status.(int), nil //nolint:forcetypeassert // nothing else is put there
	}

	_, isKnown := g.letIn.Get(q)
	if !isKnown && !g.unknown.AllowN(g.o.Clock.Now(), 1) {
		return 0, errBusy
	}

	status, err, _ := g.flights.Do(string(q.token[:])+q.verb+q.path, func() (any, error) {
		if status, ok := g.answered.Get(q); ok {
			return status, nil // A concurrent review has just stored its result.
		}

		timeout := reviewTimeout
		if isKnown {
			timeout = knownTimeout
		}

		// Concurrent requests share this review, so it must go on even if the first of them is
		// cancelled.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), timeout)
		defer cancel()

		status, err := g.review(ctx, token, q.verb, q.path)
		switch {
		case err != nil && isKnown:
			return http.StatusOK, nil
		case err != nil:
		case status == http.StatusOK:
			g.answered.Add(q, status, allowedFor)
			g.letIn.Add(q, true, knownFor)
		default:
			g.answered.Add(q, status, refusedFor)
			g.letIn.Remove(q)
		}
		return status, err
	})
	if err != nil {
		return 0, err
	}
	return status.(int), nil //nolint:forcetypeassert // see above
}

// bearer returns the token of a request.
func bearer(r *http.Request) (string, bool) {
	headers := r.Header.Values("Authorization")
	if len(headers) != 1 {
		return "", false
	}
	scheme, token, _ := strings.Cut(headers[0], " ")
	token = strings.TrimSpace(token)
	return token, strings.EqualFold(scheme, "Bearer") && token != "" && len(token) <= maxToken
}
