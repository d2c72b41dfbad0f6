package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/await"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/objects"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func (d *doctor) checkSelector(context.Context) (string, error) {
	message, err := d.selectProxies()
	if err == nil {
		return message, nil
	}

	for _, p := range d.pools {
		if d.selects(&p) && p.Spec.Autoscaling != nil && p.Status.DesiredReplicas == 0 {
			d.asleep = p.Name
			return fmt.Sprintf("matches the pool %s, which is scaled to zero and starts with the first request",
				p.Name), nil
		}
	}
	return "", cmp.Or(d.emptyPool(), err)
}

// selects reports whether the selector would match the members of a pool.
func (d *doctor) selects(p *v1alpha1.ProxyPool) bool {
	for key, value := range d.selection.Attributes {
		if (key != v1alpha1.AttributePool || value != p.Name) && string(p.Spec.Template.Spec.Attributes[key]) != value {
			return false
		}
	}
	return true
}

// emptyPool says why a pool that the selector means has no ready member. It returns nil if there is
// no such pool.
func (d *doctor) emptyPool() error {
	for _, p := range d.pools {
		if !d.selects(&p) || p.Status.ReadyReplicas > 0 {
			continue
		}

		why := objects.PoolProblem(&p)
		if why == "" && p.Status.ObservedGeneration == p.Generation && p.Status.DesiredReplicas == 0 {
			why = "it is scaled to zero"
		}
		return fmt.Errorf("the pool %s has no ready member: %s",
			d.Installation.DisplayName(p.Namespace, p.Name), cmp.Or(why, await.PoolProgress(&p).Text))
	}
	return nil
}

// selectProxies applies one condition after the other, to name the one that leaves no proxy.
func (d *doctor) selectProxies() (string, error) {
	if len(d.proxies) == 0 {
		return "", errors.New("there are no proxies that this token may use; add some with epx create pool, epx create vendor or epx import")
	}

	// of returns the values that a proxy has or admits for key.
	narrow := func(key, want string, of func(client.Proxy) []string) error {
		values := map[string]bool{}
		d.proxies = slices.DeleteFunc(d.proxies, func(p client.Proxy) bool {
			own := of(p)
			for _, value := range own {
				values[value] = true
			}
			return !policy.Choices{key: own}.Admits(key, want)
		})

		if values[policy.AnyValue] {
			delete(values, policy.AnyValue)
			values["any of letters and digits"] = true
		}

		known := slices.Sorted(maps.Keys(values))
		switch {
		case len(d.proxies) > 0:
			return nil
		case len(known) == 0 && key == policy.Country:
			return errors.New("the selector matches no proxy: " + policy.CountryHint(want, nil))
		case len(known) == 0:
			return fmt.Errorf("the selector matches no proxy: none has the attribute %s; epx get proxies shows the attributes", key)
		}

		return fmt.Errorf("the selector matches no proxy: none has %s=%s; the values are %s",
			key, want, strings.Join(known[:min(10, len(known))], ", "))
	}

	if d.Namespace() != "" {
		if err := narrow("namespace", d.Namespace(), func(p client.Proxy) []string {
			return []string{p.Namespace}
		}); err != nil {
			return "", err
		}
	}

	for _, key := range slices.Sorted(maps.Keys(d.selection.Attributes)) {
		if err := narrow(key, d.selection.Attributes[key], func(p client.Proxy) []string {
			return selectableValues(p, key)
		}); err != nil {
			return "", err
		}
	}
	return "matches " + output.Counted(len(d.proxies), "proxy", "proxies"), nil
}

func selectableValues(p client.Proxy, key string) []string {
	if key == policy.Country {
		return diagnosis.Countries(&p)
	}
	if value, ok := p.Attributes[key]; ok {
		return []string{value}
	}
	if p.Rotating == nil {
		return nil
	}
	return p.Rotating.Choices[key]
}

func (d *doctor) checkCooldowns(ctx context.Context) (string, error) {
	if d.site == nil {
		return "not checked without a URL", nil
	}

	host, err := client.CanonicalTarget(d.site.Hostname())
	if err != nil {
		return "", errors.New("the URL's host name is invalid")
	}

	cooldowns, err := d.client.CooldownsFor(ctx, host)
	if err != nil {
		return "", err
	}

	cooling := map[[2]string]bool{}
	for _, cd := range cooldowns {
		cooling[[2]string{cd.Namespace, cd.Name}] = true
	}

	outOfCooldown := slices.DeleteFunc(slices.Clone(d.proxies), func(p client.Proxy) bool {
		return cooling[[2]string{p.Namespace, p.Name}]
	})
	if len(outOfCooldown) == 0 {
		return "", fmt.Errorf("every available proxy is in cooldown for %s; see epx get cooldowns, and use epx unban or epx rotate",
			d.site.Hostname())
	}

	setAside, err := d.countSetAside(ctx, host, outOfCooldown)
	if err != nil {
		return "", err
	}

	message := fmt.Sprintf("%d of %d available proxies can be used for %s",
		len(outOfCooldown)-setAside, len(d.proxies), d.site.Hostname())
	if setAside > 0 {
		return "", warningError{
			fmt.Errorf("%s; inspected requests avoid %d because of rejections, failures, a Budget or maxTier; see epx status",
				message, setAside),
		}
	}
	return message, nil
}

// countSetAside counts the proxies that the gateways would not pick for host.
func (d *doctor) countSetAside(ctx context.Context, host string, proxies []client.Proxy) (count int, _ error) {
	standings, err := d.client.Standings(ctx, client.StandingsQuery{Site: host})
	if err != nil {
		return 0, err
	}

	names := sets.New[string]()
	for _, s := range standings.Proxies {
		if !s.OpenToOthers {
			names.Insert(s.Proxy)
		}
	}
	for _, p := range proxies {
		if names.Has(p.Namespace + "/" + p.Name) {
			count++
		}
	}
	return count, nil
}
