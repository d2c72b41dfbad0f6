//go:build linux

package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
)

func TestStatus_NotesAWrongClockWithoutFailingTheCheck(t *testing.T) {
	serveReport(t, gatewayapi.Report{}, func(o *server.Options) {
		o.ClockLead = func() time.Duration { return -20 * time.Minute }
	})

	out, notes, code := epx("status --check")
	if code != 0 || !strings.Contains(out, "The operator's clock is 20m0s behind the Kubernetes API server's.") {
		t.Errorf("epx status --check exits with %d:\n%s%s", code, out, notes)
	}
	if out, _, _ := epx("status -o json"); !strings.Contains(out, `"clockAheadSeconds": -1200`) {
		t.Errorf("the JSON lacks the difference:\n%s", out)
	}
}
