package cli

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func TestStatusCheck_FailsWhenEveryGatewayIsSilent(t *testing.T) {
	clock := clocktesting.NewFakeClock(time.Now())
	serveReport(t, gatewayapi.Report{}, func(o *server.Options) {
		o.Clock = clock
		o.Gateway.URL = "http://gateway.example:3128"
	})

	const problem = "no gateway is connected"
	if got, notes, _ := epx("status"); !strings.Contains(got, "gateway.example:3128 (1 connected)") ||
		strings.Contains(got, problem) {
		t.Errorf("with a gateway, the status is\n%s%s", got, notes)
	}

	clock.Step(30 * time.Second)
	got, notes, code := epx("status --check")
	if code != 1 || !strings.Contains(got, "(0 connected)") || strings.Count(got, problem) != 1 {
		t.Errorf("without a gateway, the check exits with %d:\n%s%s", code, got, notes)
	}
}

func TestStatusCheck_PassesWithoutGatewaysAndNamesAShortHour(t *testing.T) {
	t.Setenv("KUBECONFIG", filepath.Join(t.TempDir(), "none"))
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	for age, short := range map[time.Duration]bool{10 * time.Minute: true, 2 * time.Hour: false} {
		started := time.Now().Add(-age)
		clock := clocktesting.NewFakeClock(started)
		serveAPI(t, clock)
		clock.Step(age)
		got, notes, code := epx("status --check")
		if code != 0 || !strings.Contains(got, "Gateway     none\n") ||
			strings.Contains(got, "only since "+started.Format(time.TimeOnly)) != short {
			t.Errorf("after %v, the check exits with %d:\n%s%s", age, code, got, notes)
		}
	}
}

func TestStatusCheck_FailsWhileTheOperatorCannotReadAKindAndSaysWhy(t *testing.T) {
	secrets := client.UnreadableKind{
		Kind: "Secret", Since: time.Now(), Effect: "nothing is delivered", Error: "no key\x1b[2J",
	}
	serveReport(t, gatewayapi.Report{}, func(o *server.Options) {
		o.Unreadable = func() []client.UnreadableKind { return []client.UnreadableKind{secrets} }
	})

	got, notes, code := epx("status --check")
	for _, want := range []string{
		"read Secret objects", secrets.Since.Format(time.TimeOnly), "nothing is delivered", "no key [2J",
	} {
		if code != 1 || !strings.Contains(got, want) {
			t.Errorf("the check exits with %d, and lacks %q:\n%s%s", code, want, got, notes)
		}
	}
	if got, notes, _ := epx("doctor"); !strings.Contains(got, "no key") {
		t.Errorf("epx doctor says\n%s%s", got, notes)
	}
	if got, _, _ := epx("status -o json"); !strings.Contains(got, `"unreadable"`) {
		t.Errorf("the JSON is %s", got)
	}
}

func TestStatusCheck_FailsWhileTheOperatorIsCutOffAndSaysSinceWhen(t *testing.T) {
	since := time.Now().Add(-time.Minute)
	serveReport(t, gatewayapi.Report{}, func(o *server.Options) { o.CutOffSince = func() time.Time { return since } })
	got, notes, code := epx("status --check")
	if code != 1 ||
		!strings.Contains(got, "cut off from the Kubernetes API server since "+since.Format(time.TimeOnly)) {
		t.Errorf("the check exits with %d:\n%s%s", code, got, notes)
	}
	if got, notes, _ := epx("doctor"); !strings.Contains(got, "cut off") {
		t.Errorf("epx doctor says\n%s%s", got, notes)
	}
	if got, _, _ := epx("status -o json"); !strings.Contains(got, `"cutOffSince"`) {
		t.Errorf("the JSON is %s", got)
	}
}

// evictingLedger has a store whose server can evict entries.
type evictingLedger struct{ server.Ledger }

func (l evictingLedger) Stats() lease.Stats {
	stats := l.Ledger.Stats()
	stats.Store = &lease.StoreStats{Up: true, EvictionPolicy: "volatile-lru"}
	return stats
}

func TestStatusAndDoctor_WarnOfAStoreThatEvicts(t *testing.T) {
	serveReport(t, gatewayapi.Report{}, func(o *server.Options) { o.Ledger = evictingLedger{o.Ledger} })
	for _, command := range []string{"status", "doctor"} {
		if got, notes, _ := epx(command); !strings.Contains(got, `"volatile-lru"`) ||
			!strings.Contains(got, "noeviction") {
			t.Errorf("epx %s says\n%s%s", command, got, notes)
		}
	}
}
