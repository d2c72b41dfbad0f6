package operator

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

// TestTheProvidersFileIsFollowed edits the providers file while an operator is running.
func TestTheProvidersFileIsFollowed(t *testing.T) {
	t.Parallel()
	x := newCloudOnHost(t, 91)
	cloud, spare := x.entry("cloud", "project-a", ""), x.entry("spare", "project-b", "")
	x.publish(providersOf(cloud, spare))
	p := x.start("--gc-interval=10s", "--gc-min-age=1m", "--gc-allow-namespaced", "--provider-check-interval=1h")
	x.add("used", x.vm("cloud"))
	x.add("waiting", x.vm("late"))
	eventually.True(t, "the first Proxy Ready", func() bool { return x.ready("used") })
	eventually.True(t, "the second one waits for its entry", func() bool { return strings.HasPrefix(x.provisioned("waiting"), "False ProviderNotConfigured") })
	eventually.True(t, "the entries shown", func() bool {
		return strings.HasPrefix(x.accepted("cloud"), "True ") && strings.HasPrefix(x.accepted("spare"), "True ")
	})

	used, calls := x.get("used").Status.ProviderID, x.calls()
	serves := func(when string) {
		t.Helper()
		if got := x.get("used").Status.ProviderID; !x.ready("used") || got != used {
			t.Errorf("%s: Ready %v, on record %s, before %s", when, x.ready("used"), got, used)
		}
	}

	// A changed project is rejected for a provider that is in use, and accepted for an unused one.
	x.publish(providersOf(x.entry("cloud", "project-b", ""), x.entry("spare", "project-a", "  maxInstances: 7\n")))
	eventually.True(t, "the refusal shown", func() bool { return strings.HasPrefix(x.accepted("cloud"), "False InUse: ") })
	if got := x.accepted("cloud"); !strings.Contains(got, used+" is in use") || !strings.Contains(got, `"project-b"`) {
		t.Errorf("the refusal says %q", got)
	}
	if got := x.accepted("spare"); !strings.HasPrefix(got, "True ") {
		t.Errorf("the other entry: %q", got)
	}
	if log := p.log.String(); !strings.Contains(log, `"changed":["`+x.named("spare")+`"]`) || !strings.Contains(log, "its change is tried again") {
		t.Error("the log does not tell the two apart")
	}
	if got := scrape(p.metrics); sample(got, "proxy_operator_provider_config_refused_entries") != "1" ||
		sample(got, "proxy_operator_provider_config_last_reload_successful") != "0" {
		t.Error("the metrics do not show the refusal")
	}
	serves("refused")

	// A file that cannot be used changes nothing.
	for _, invalid := range []struct {
		what, want string
		publish    func()
	}{
		{"half a file", `line 3: provider "` + x.named("cloud") + `": type: "gc" is not known`, func() { x.publish("providers:\n- name: " + x.named("cloud") + "\n  type: gc") }},
		{"a file that cannot be built", `provider "` + x.named("worse") + `": gcp.project: "NO"`, func() { x.publish(providersOf(cloud, x.entry("worse", "NO", ""))) }},
		{"no file", "the providers file cannot be read", func() {
			fatal(t, os.Remove(x.file()))
		}},
	} {
		invalid.publish()
		for _, entry := range []string{"cloud", "spare"} {
			eventually.True(t, invalid.what+" shown at "+entry, func() bool {
				return strings.HasPrefix(x.accepted(entry), "False ") && strings.Contains(x.accepted(entry), invalid.want)
			})
		}
		serves(invalid.what)
	}
	fatal(t, os.Symlink("..data/providers.yaml", x.file()))

	// When a provider is added, the Proxy that was waiting for it gets its instance.
	x.publish(providersOf(cloud, x.entry("spare", "project-a", ""), x.entry("late", "project-a", "")))
	eventually.True(t, "everything accepted again", func() bool {
		return strings.HasPrefix(x.accepted("cloud"), "True ") && strings.HasPrefix(x.accepted("late"), "True ")
	})
	eventually.True(t, "the Proxy that waited Ready", func() bool { return x.ready("waiting") })
	calls++
	if got := x.calls(); got != calls {
		t.Errorf("%d calls that change something, want %d", got, calls)
	}
	serves("all accepted")

	// When a provider is removed, its Proxy is still served and probed. The garbage collector of
	// another provider, which sees the same project, leaves the instance alone.
	x.publish(providersOf(x.entry("spare", "project-a", ""), x.entry("late", "project-a", "")))
	// A change to only the message of a condition is written at most once a minute.
	eventually.Within(80*time.Second).True(t, "the Proxy shown as unmanaged", func() bool { return strings.Contains(x.provisioned("used"), "unmanaged") })
	eventually.True(t, "the entry's health gone", func() bool {
		err := x.c.Get(t.Context(), client.ObjectKey{Name: x.named("cloud")}, &v1alpha1.ProviderHealth{})
		return client.IgnoreNotFound(err) == nil && err != nil
	})

	sweep := sweeps(p.metrics)
	for range 2 {
		eventually.True(t, "another sweep", sweep)
	}
	serves("unmanaged")
	if got := x.calls(); got != calls {
		t.Errorf("%d calls that change something, want %d", got, calls)
	}

	// The provider is rejected if it returns with another project, because it would lose its
	// existing instance. With its old configuration, it manages the Proxy again.
	said := len(p.log.String())
	x.publish(providersOf(x.entry("cloud", "project-b", ""), x.entry("spare", "project-a", "")))
	eventually.True(t, "the refusal in the log", func() bool {
		return strings.Contains(p.log.String()[said:], `"provider":"`+x.named("cloud")+`","reason":"InUse"`) && strings.Contains(x.provisioned("used"), "unmanaged")
	})

	x.publish(providersOf(cloud, x.entry("spare", "project-a", ""), x.entry("late", "project-a", "")))
	eventually.Within(80*time.Second).True(t, "the Proxy managed again", func() bool { return !strings.Contains(x.provisioned("used"), "unmanaged") })

	x.remove("used", "waiting")
	eventually.True(t, "everything gone", func() bool {
		return len(x.emulator.Leftovers()) == 0 && x.gone("used") && x.gone("waiting")
	})
	fatal(t, p.stop(t))
}

// TestKilledDuringAReloadItLeaksNothing kills the operator with SIGKILL while a reload waits for a
// Create in flight.
func TestKilledDuringAReloadItLeaksNothing(t *testing.T) {
	t.Parallel()
	x := newCloudOnHost(t, 92)
	const insert = "instances.insert"
	before := providersOf(x.entry("cloud", "project-a", ""))
	for i, c := range []struct {
		what, change string
		hold         func() (<-chan struct{}, func())
		// keeps is true if the changed file fits the instance in the status. The next operator then
		// starts with that file.
		keeps bool
	}{
		{"capped, before the effect", providersOf(x.entry("cloud", "project-a", "  maxInstances: 5\n")), func() (<-chan struct{}, func()) { return x.emulator.Hold(gcpemulator.On(insert)) }, true},
		{"capped, after the effect", providersOf(x.entry("cloud", "project-a", "  maxInstances: 6\n")), func() (<-chan struct{}, func()) { return x.emulator.HoldAnswer(gcpemulator.On(insert)) }, true},
		{"another project", providersOf(x.entry("cloud", "project-b", "")), func() (<-chan struct{}, func()) { return x.emulator.HoldAnswer(gcpemulator.On(insert)) }, false},
		{"removed", providersOf(), func() (<-chan struct{}, func()) { return x.emulator.HoldAnswer(gcpemulator.On(insert)) }, false},
	} {
		x.publish(before)
		reached, release := c.hold()
		p := x.start("--gc-interval=10s", "--gc-min-age=1m", "--gc-allow-namespaced")
		name := fmt.Sprintf("killed-%d", i)
		x.add(name, x.vm("cloud"))
		eventually.Receive(t, c.what+": a Create", reached)

		x.publish(c.change)
		// Once the reload has begun to retire the provider, its instances are no longer listed.
		lists, since := -1, time.Now()
		eventually.True(t, c.what+": the reload under way", func() bool {
			if n := x.emulator.Calls("instances.aggregatedList"); n != lists {
				lists, since = n, time.Now()
			}
			log := p.log.String()
			return strings.Contains(log, "its change is tried again") || strings.Contains(log, "reloaded the providers file") || time.Since(since) > 3*time.Second
		})

		p.kill(t)
		release()
		if !c.keeps {
			x.publish(before)
		}

		next := x.start("--gc-interval=10s", "--gc-min-age=1m", "--gc-allow-namespaced")
		eventually.True(t, c.what+": Ready", func() bool { return x.ready(name) })
		if got := x.emulator.Leftovers(); len(got) != 2 { // a VM and its disk
			t.Errorf("%s: there are %v", c.what, got)
		}

		x.remove(name)
		eventually.True(t, c.what+": gone", func() bool { return x.gone(name) && len(x.emulator.Leftovers()) == 0 })
		fatal(t, next.stop(t))
	}
}
