package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/objects"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/report"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// checkHealth keeps the available proxies, and takes the probe URL of one as the default site.
func (d *doctor) checkHealth(ctx context.Context) (string, error) {
	total := len(d.proxies)
	others := slices.DeleteFunc(slices.Clone(d.proxies), report.Available)
	d.proxies = slices.DeleteFunc(d.proxies, func(p client.Proxy) bool { return !report.Available(p) })
	message := fmt.Sprintf("%d of %d are available", len(d.proxies), total)
	if len(d.proxies) > 0 {
		if p := d.object(ctx, d.proxies[0]); p != nil {
			if d.site == nil {
				d.site, _ = url.Parse(p.Spec.Probe().URL)
			}
			if c := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionHealthy); c != nil &&
				c.Reason == v1alpha1.ReasonTrafficSucceeded {
				return "", warningError{fmt.Errorf("%s; %s: %s", message, d.label(p.Namespace+"/"+p.Name), c.Message)}
			}
		}
	}

	if len(others) == 0 {
		return message, nil
	}

	example := slices.MaxFunc(others, func(x, y client.Proxy) int { return telling(x) - telling(y) })
	err := fmt.Errorf("%s; %s", message, d.diagnose(ctx, example))
	if len(d.proxies) > 0 {
		return "", warningError{err}
	}
	return "", err
}

// telling ranks how much an unavailable proxy says about the cause. One that fails says more than
// one that is starting or cordoned.
func telling(p client.Proxy) int {
	switch p.Phase {
	case string(v1alpha1.PhaseUnhealthy), string(v1alpha1.PhaseFailed):
		return 2
	case string(v1alpha1.PhaseDeleting), "":
		return 0
	}
	return 1
}

// label returns how the user knows the proxy namespace/name.
func (d *doctor) label(key string) string {
	for i := range d.proxies {
		if p := &d.proxies[i]; p.Namespace+"/"+p.Name == key {
			return diagnosis.ProxyLabel(p, d.Installation.Shorten)
		}
	}
	return d.Installation.Shorten(key)
}

// object returns nil if the user cannot read the Proxy.
func (d *doctor) object(ctx context.Context, p client.Proxy) *v1alpha1.Proxy {
	var object v1alpha1.Proxy
	if c, _, err := d.client.Kube(ctx); err != nil ||
		c.Get(ctx, kube.ObjectKey{Namespace: p.Namespace, Name: p.Name}, &object) != nil {
		return nil
	}
	return &object
}

// diagnose says why a proxy is not available. If its probe got as far as the site, it fetches the
// probe URL without the proxy, to tell a dead URL from a dead proxy.
func (d *doctor) diagnose(ctx context.Context, p client.Proxy) string {
	// A pool deletes a member that failed, and keeps the reason.
	for _, pool := range d.pools {
		if problem := objects.PoolProblem(&pool); problem != "" && telling(p) == 0 &&
			pool.Namespace == p.Namespace && pool.Name == p.Attributes[v1alpha1.AttributePool] {
			return fmt.Sprintf("pool %s: %s", d.Installation.DisplayName(pool.Namespace, pool.Name), problem)
		}
	}

	name, object := diagnosis.ProxyLabel(&p, d.Installation.Shorten), d.object(ctx, p)
	switch {
	case p.Cordoned:
		return name + " is cordoned"
	case object == nil && p.Exhausted != "":
		return name + ": " + p.Exhausted
	case object == nil && p.Failure != "" && p.Phase == string(v1alpha1.PhaseUnhealthy):
		return fmt.Sprintf("%s is unhealthy: %s", name, p.Failure)
	case object == nil && p.Failure != "":
		return fmt.Sprintf("%s has failed its last probe: %s", name, p.Failure)
	case object == nil && !d.client.HasKube:
		return name + " has not become healthy yet"
	case object == nil:
		return fmt.Sprintf("%s is %s, and kubectl describe proxy %s says why", name, cmp.Or(p.Phase, "Pending"), p.Name)
	}

	message := fmt.Sprintf("%s is not Ready: %s", name, objects.WhyNotReady(object))
	healthy := meta.FindStatusCondition(object.Status.Conditions, v1alpha1.ConditionHealthy)
	if healthy == nil || !meta.IsStatusConditionTrue(object.Status.Conditions, v1alpha1.ConditionProvisioned) ||
		slices.Contains([]string{
			v1alpha1.ReasonProbeSucceeded, v1alpha1.ReasonDialFailed,
			v1alpha1.ReasonProxyAuthFailed, v1alpha1.ReasonAccountExhausted,
		}, healthy.Reason) {
		return message
	}

	probe := object.Spec.Probe()
	u, err := url.Parse(probe.URL)
	if err != nil {
		return message
	}

	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()

	res, err := fetch(ctx, u, &http.Transport{}) //nolint:bodyclose // fetch closes it
	if err == nil && (res.StatusCode >= 400 && probe.ExpectedStatus == 0 ||
		probe.ExpectedStatus != 0 && res.StatusCode != probe.ExpectedStatus) {
		err = errors.New(res.Status)
	}

	if err != nil {
		return fmt.Sprintf("the probe URL %s also fails from this host without a proxy (%v), so choose another with --probe-url or spec.healthCheck.url; %s",
			output.RedactedURL(u), err, message)
	}
	return fmt.Sprintf("%s; the probe URL %s works from this host without a proxy", message, output.RedactedURL(u))
}
