package cli

import (
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/advice"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
)

func TestCreate_ReadsFlagsAsPeopleTypeThem(t *testing.T) {
	site := func(flags ...string) []string { return append([]string{"create", "site", "shop.example"}, flags...) }
	for _, c := range []struct {
		args            []string
		object, warning string
	}{
		{site("--rate", "10 / s"), "total: 10/s\n", ""},
		{site("--rate-per-exit", "30/min"), "perExit: 30/m\n", ""},
		{site("--rate", "7 / 2 seconds"), "total: 7/2s\n", ""},
		{site("--forbidden-path", "/account/*"), "pathPrefix: /account/\n", ""},
		{site("--forbidden-path", "/*/account"), "pathPrefix: /*/account\n", "* matches only itself"},
		{site("--banned-text", "*captcha*"), "*captcha*", "* matches only itself"},
		{site("--expect", "in\u00a0stock"), "stock", `"in\u00a0stock" contains a no-break space (U+00A0)`},
		{site("--banned-text", "\x1b[32mcaptcha"), "captcha", "contains the invisible character U+001B"},
		{site("--banned-header", "Location: /verify.*"), "/verify.*", "* matches only itself"},
		{
			createAcme("--budget", "1k/month"), "maxBytes: 1k\n",
			"only 1000 bytes a month; a cost has no suffix, as in 1000/month",
		},
		{createAcme("--budget", "50 GB/month"), "maxBytes: 50G\n", ""},
		{createAcme("--ports", "10000 - 19999"), "to: 19999\n", ""},
		{createAcme("--preset", "soax", "--choice", "country=de, us"), "- us\n", ""},
		{[]string{"create", "budget", "b", "--limit", "2.5k/day"}, "maxBytes: 2.5k\n", "only 2500 bytes a day"},
		{[]string{"create", "budget", "b", "--limit", "20 / day"}, "maxCost: \"20\"\n", ""},
	} {
		code, stdout, stderr := offline(t, "", append(c.args, "--dry-run")...)
		if code != 0 || !strings.Contains(stdout, c.object) ||
			!strings.Contains(stderr, c.warning) || c.warning == "" && stderr != "" {
			t.Errorf("%q: exit code %d and\n%s%s\nwant %q and the warning %q",
				c.args, code, stdout, stderr, c.object, c.warning)
		}
	}

	for _, rate := range []string{"1 0/s", "10/ms", "10/month"} {
		if code, stdout, _ := offline(t, "", site("--rate", rate, "--dry-run")...); code != exit.Invalid {
			t.Errorf("--rate %q gives %s", rate, stdout)
		}
	}
}

func TestNoteRotationLimit(t *testing.T) {
	for spec, want := range map[string]string{
		"{replicas: 3, rotation: {afterBans: 1}}":                    "at most 10 proxies an hour.",
		"{replicas: 30, rotation: {maxAge: 5m}}":                     "at most 30 proxies an hour.",
		"{autoscaling: {maxReplicas: 50}, rotation: {afterBans: 1}}": "at most 10 proxies an hour, or as many as it has",
		"{replicas: 3, rotation: {afterBans: 1, maxPerHour: 100}}":   "",
		"{replicas: 3}": "",
	} {
		var pool v1alpha1.ProxyPool
		if err := yaml.UnmarshalStrict([]byte(spec), &pool.Spec); err != nil {
			t.Fatal(err)
		}

		var got strings.Builder
		advice.NoteRotationLimit(&got, &pool, "--rotate-max-per-hour")
		if !strings.Contains(got.String(), want) || want == "" && got.Len() > 0 {
			t.Errorf("%s: got %q, want %q", spec, &got, want)
		}
	}
}

func TestCapacityWarning(t *testing.T) {
	for _, c := range []struct {
		spec         string
		limit, taken int
		says         string
	}{
		{spec: "replicas: 16", limit: 20},
		{spec: "replicas: 0", limit: 20, taken: 25},
		{spec: "{replicas: 20, strategy: {maxUnavailable: 1}}", limit: 20},
		{spec: "{replicas: 20, strategy: {maxSurge: 0, maxUnavailable: 1%}}", limit: 20},
		{
			spec: "replicas: 17", limit: 20,
			says: "can replace only 3 proxies at a time instead of 5. Raise maxInstances to 22",
		},
		{spec: "replicas: 20", limit: 20, says: "cannot rotate while it has 20 proxies"},
		{spec: "autoscaling: {maxReplicas: 30}", limit: 20, says: "can have only 20 of its 30 proxies"},
		{spec: "replicas: 3", limit: 20, taken: 25, says: "can have no proxy. Raise maxInstances to 29"},
	} {
		var pool v1alpha1.ProxyPool
		if err := yaml.UnmarshalStrict([]byte(c.spec), &pool.Spec); err != nil {
			t.Fatal(err)
		}
		if got := advice.CapacityWarning(&pool, c.limit, c.taken); !strings.Contains(got, c.says) ||
			c.says == "" && got != "" {
			t.Errorf("%s with a limit of %d and %d taken: got %q, want %q", c.spec, c.limit, c.taken, got, c.says)
		}
	}
}
