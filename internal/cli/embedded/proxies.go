package embedded

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/health"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
)

const (
	// After settleForOne, any working proxy is enough to begin with. After giveUpAfter, there is no more waiting for one.
	settleForOne, giveUpAfter = 3 * time.Second, 20 * time.Second
	// probeAgainAfter repeats the probes while none has passed, because their interval can be longer than the whole wait.
	probeAgainAfter = 5 * time.Second
	proxiesPoll     = 10 * time.Millisecond
)

// ErrNoProxies says that there is no proxy to wait for.
var ErrNoProxies = errors.New("no proxy matches")

// NoneWorksError says that no proxy has passed a probe in time. Failing of all Proxies have failed as Message says, which is the
// commonest way.
type NoneWorksError struct {
	Proxies, Failing int
	Message          string
}

func (e *NoneWorksError) Error() string {
	text := fmt.Sprintf("no proxy has passed its health check within %s", giveUpAfter)
	if e.Failing == 0 {
		return text
	}
	return fmt.Sprintf("%s; %d of %d failed like this: %s", text, e.Failing, e.Proxies, e.Message)
}

// AwaitProxies blocks until enough of the proxies that match selector work for a crawl to begin. Errors: ErrNoProxies, *NoneWorksError
// and that of ctx.
func (in *Instance) AwaitProxies(ctx context.Context, selector map[string]string) error {
	defer in.probes.stop()
	began := time.Now()
	probedAt := began
	for tick := time.Tick(proxiesPoll); ; {
		proxies := slices.DeleteFunc(in.engine.Fleet.Select("", selector), func(p *fleet.Proxy) bool { return p.Cordoned })
		switch waited := time.Since(began); {
		case len(proxies) == 0:
			return ErrNoProxies
		case enough(proxies, waited):
			return nil
		case waited >= giveUpAfter:
			return in.probes.commonest(proxies)
		case time.Since(probedAt) >= probeAgainAfter:
			probedAt = time.Now()
			for _, p := range proxies {
				in.engine.Health.ProbeSoon(p.Key)
			}
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick:
		}
	}
}

// enough reports whether a crawl may begin. With only the first proxy, it would meet that exit's limit or use a dearer tier at once.
func enough(proxies []*fleet.Proxy, waited time.Duration) bool {
	var all, working [policy.TopTier + 1]int
	lowest := policy.TopTier
	for _, p := range proxies {
		all[p.Tier]++
		if p.Withheld() == fleet.WithheldNot {
			working[p.Tier]++
		}
		lowest = min(lowest, p.Tier)
	}
	return 2*working[lowest] >= all[lowest] || waited >= settleForOne && slices.Max(working[:]) > 0
}

// probeLog keeps the last failure of each proxy until it is stopped. A verdict has a reason only after several failures.
type probeLog struct {
	health.Prober

	mu sync.Mutex
	// failures is nil once the log is stopped.
	failures map[types.NamespacedName]health.Result
}

func newProbeLog(p health.Prober) *probeLog {
	return &probeLog{Prober: p, failures: map[types.NamespacedName]health.Result{}}
}

// Probe implements health.Prober.
func (l *probeLog) Probe(ctx context.Context, t health.Target) health.Result {
	result := l.Prober.Probe(ctx, t)
	l.mu.Lock()
	defer l.mu.Unlock()
	if !result.OK && l.failures != nil {
		l.failures[t.Key] = result
	}
	return result
}

func (l *probeLog) stop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failures = nil
}

func (l *probeLog) commonest(proxies []*fleet.Proxy) *NoneWorksError {
	l.mu.Lock()
	defer l.mu.Unlock()
	slices.SortFunc(proxies, func(a, b *fleet.Proxy) int { return cmp.Compare(a.Key.Name, b.Key.Name) })
	found, counts := &NoneWorksError{Proxies: len(proxies)}, map[string]int{}
	for _, p := range proxies {
		result, failed := l.failures[p.Key]
		if !failed {
			continue
		}
		counts[result.Reason]++
		if counts[result.Reason] > found.Failing {
			found.Failing = counts[result.Reason]
			found.Message = result.Message
			if address := p.Endpoint.Address(); !strings.Contains(result.Message, address) {
				found.Message = address + ": " + result.Message
			}
		}
	}
	return found
}
