package embedded

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

const (
	// After settleForOne, any working proxy is enough to begin with. After giveUpAfter, there is no
	// more waiting for one.
	settleForOne, giveUpAfter = 3 * time.Second, 20 * time.Second
	// probeAgainAfter repeats the probes while none has passed, because their interval can be
	// longer than the whole wait.
	probeAgainAfter = 5 * time.Second
	// Each poll goes through all proxies, so a long list is polled less often.
	proxiesPoll, pollTimePerProxy = 10 * time.Millisecond, 5 * time.Microsecond
)

// ErrNoProxies says that there is no proxy to wait for.
var ErrNoProxies = errors.New("no proxy matches")

// SpentError says that no proxy is probed, and names the spent Budget that is the cause.
type SpentError string

func (e SpentError) Error() string { return string(e) }

// NoneWorksError says that no proxy has passed a probe in time.
type NoneWorksError struct {
	Failures
	// viaHint is a result of ViaHint.
	viaHint string
}

func (e *NoneWorksError) Error() string {
	text := fmt.Sprintf("no proxy has become healthy within %s", giveUpAfter)
	if e.Failing > 0 {
		text += fmt.Sprintf("; %d of %d failed like this: %s", e.Alike, e.Proxies, e.Message)
	}
	if e.Shortage != "" {
		return text + "; " + e.Shortage
	}
	return text + e.viaHint
}

// AwaitProxies blocks until enough of the proxies that match selector work for a crawl to begin.
// Errors: ErrNoProxies, *NoCountryError, *NoneWorksError, *upstream.ViaError, SpentError, and
// that of ctx.
func (in *Instance) AwaitProxies(ctx context.Context, selector map[string]string) error {
	if in.stopProgress != nil {
		defer in.stopProgress()
	}
	if !in.o.KeepFailures {
		defer in.probes.stop()
	}
	began := time.Now()
	probedAt := began
	for tick := time.Tick(max(proxiesPoll, time.Duration(in.engine.Fleet.Len())*pollTimePerProxy)); ; {
		waited := time.Since(began)
		proxies, ready := in.awaited(selector, waited)
		switch {
		case len(proxies) == 0:
			return in.noProxies(selector)
		case ready:
			return nil
		case !slices.ContainsFunc(proxies, isProbed):
			return SpentError(proxies[0].Verdict.Message)
		case waited >= giveUpAfter:
			return in.noneWorks(proxies)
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

func (in *Instance) noneWorks(proxies []*fleet.Proxy) error {
	if failure := in.o.Via.Failure(); failure != nil {
		return failure
	}

	err := &NoneWorksError{Failures: in.probes.failuresOf(proxies)}
	if err.Reason != v1alpha1.ReasonProxyAuthFailed { // A proxy that asks for a login has been reached.
		err.viaHint = ViaHint(in.o.Via)
	}
	return err
}

// Failures describes the proxies that match selector and have failed their last probe. It needs
// Options.KeepFailures.
func (in *Instance) Failures(selector map[string]string) Failures {
	found := in.probes.failuresOf(in.uncordoned(selector))
	found.HasVia = in.o.Via != nil
	return found
}

func (in *Instance) uncordoned(selector map[string]string) []*fleet.Proxy {
	return slices.DeleteFunc(in.engine.Fleet.Select("", selector), func(p *fleet.Proxy) bool { return p.Cordoned })
}

func isProbed(p *fleet.Proxy) bool { return p.Verdict.Reason != v1alpha1.ReasonProbesPaused }

// enough reports whether a crawl may begin. With only the first proxy, it would meet that exit's
// limit or use a dearer tier at once.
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
