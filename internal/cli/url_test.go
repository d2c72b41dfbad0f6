package cli

import (
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/server"
)

func TestWait_ReachesTheUserNameOrHasOneError(t *testing.T) {
	serveReport(t, gatewayapi.Report{}, func(o *server.Options) { o.Gateway.URL = "http://127.0.0.1:3128" })
	wantOutputs(t, map[string][]string{
		"url -o json --wait 0":   {`wait=0"`},
		"url -o json --wait 25":  {`wait=25"`},
		"url -o json --wait 30s": {`wait=30"`},
	})
	if got, err := (&route{mirror: true, wait: new("5m")}).parameters(""); err != nil || strings.Join(got, ",") != "mirror,wait=300" {
		t.Errorf("with --mirror, the parameters are %q: %v", got, err)
	}
	for _, command := range []string{
		"url --wait 31s", "url --wait=", "url --wait=-1", "url --wait 1.5s", "url --inspect --wait 301", "forward --wait soon",
		"run --wait 99999999999999 -- true",
	} {
		if _, notes, code := runUsage(command); code != exitInvalid || !strings.Contains(notes, "--wait must be whole seconds from 0s to 30s") {
			t.Errorf("epx %s exits with %d: %s", command, code, notes)
		}
	}
}
