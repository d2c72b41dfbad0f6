package docs

import (
	"regexp"
	"strconv"
	"testing"

	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// A provider with an empty sourceRanges fails to load, whereas one with example addresses would
// rent machines that nobody can reach.
func TestSamples_LeaveTheClientNetworksToTheReader(t *testing.T) {
	for _, file := range []string{
		"config/samples/providers-config.yaml", "config/samples/proxy_gcp.yaml", "config/samples/overlay-gcp/providers.yaml",
		"config/samples/overlay-clouds/providers.yaml", "docs/providers/clouds.md",
	} {
		if found := regexp.MustCompile(`\bsourceRanges: \[[0-9].*`).FindString(read(t, file)); found != "" {
			t.Errorf("%s has %q", file, found)
		}
	}
}

func TestSamples_PoolsHaveRoomToRotate(t *testing.T) {
	// The number of machines of the sample's type that a new account may have, according to the
	// provider's page.
	newAccount := map[string]int{"aws": 2, "digitalocean": 3, "hetzner": 5}
	for name, overlay := range map[string]string{"aws": "clouds", "digitalocean": "clouds", "hetzner": "clouds", "gcp": "gcp"} {
		var pool v1alpha1.ProxyPool
		if err := yaml.UnmarshalStrict([]byte(read(t, "config/samples/proxypool_"+name+".yaml")), &pool); err != nil {
			t.Fatal(err)
		}

		peak := peakOf(t, pool.Spec)
		if limit, ok := newAccount[name]; ok && peak > limit {
			t.Errorf("the %s pool needs %d machines to rotate, and a new account has %d", name, peak, limit)
		}

		entry := regexp.MustCompile(`name: ` + pool.Spec.Template.Spec.Provider + `\n.*\n[# ]*maxInstances: (\d+)`)
		for _, file := range []string{"config/samples/providers-config.yaml", "config/samples/overlay-" + overlay + "/providers.yaml"} {
			found := entry.FindStringSubmatch(read(t, file))
			if found == nil {
				t.Fatalf("%s has no maxInstances for the %s pool", file, name)
			}
			if limit, _ := strconv.Atoi(found[1]); peak > limit {
				t.Errorf("the %s pool needs %d machines to rotate, and %s allows %d", name, peak, file, limit)
			}
		}
	}
}

// peakOf returns the most members that a pool has while it replaces some.
func peakOf(t *testing.T, spec v1alpha1.ProxyPoolSpec) int {
	t.Helper()
	size, surge := spec.Replicas, new(intstr.FromString("25%"))
	if spec.Autoscaling != nil {
		size = &spec.Autoscaling.MaxReplicas
	}
	if spec.Strategy != nil && spec.Strategy.MaxSurge != nil {
		surge = spec.Strategy.MaxSurge
	}

	extra, err := intstr.GetScaledValueFromIntOrPercent(surge, int(*size), true)
	if err != nil {
		t.Fatal(err)
	}
	return int(*size) + extra
}
