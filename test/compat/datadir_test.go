package compat

import (
	"encoding/json"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/isolated"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/test/admin"
)

// A data directory must be restored to the same path and keeps its ports, so its tests run in their
// own Linux namespaces.
const (
	dataDir = "/srv/epx"
	// newDisk hides the host's /srv, and keeps the host's name out of a sample.
	newDisk = `mount -t tmpfs none /srv && hostname sample && mkdir -m 700 ` + dataDir + ` && cp -r "$TEST_PROGRAMS" /srv/bin`
)

// fetchInspected shows that the key of the CA still signs.
const fetchInspected = `eval "$(epx env)"; epx run --inspect -- curl -fsS --noproxy '' "$HTTPS_ORIGIN/shop/1"`

func skipUnderRace(t *testing.T) {
	if tier.Race {
		t.Skip("the race detector does not instrument the programs")
	}
}

// newStandalone returns a shell in which epx and kubectl use an empty data directory.
func newStandalone(t *testing.T) admin.Shell {
	if !isolated.Inside() {
		t.Fatal("this would hide the host's /srv")
	}
	sh := admin.NewShell(t).With("/srv/bin", "EPX_DATA_DIR="+dataDir, "KUBECONFIG="+dataDir+"/kubeconfig", "KUBECACHEDIR=/srv/cache", "XDG_CACHE_HOME=/srv/cache",
		"EGRESS_API=", "DISCOVERY_TOKEN=")
	sh.Run(newDisk)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(sh.Run("tail -n 30 " + dataDir + "/logs/operator.log || true"))
		}
		sh.Run("epx down --destroy --timeout 2m")
	})
	return sh
}

// outputOf returns the fields that these commands of epx print.
func outputOf(sh admin.Shell, commands ...string) admin.Fields {
	f := admin.Fields{}
	for _, command := range commands {
		f.Add("epx "+command+": ", decodeJSON[any](sh.T, sh.Run("epx "+command+" -o json")))
	}
	return f
}

func decodeJSON[T any](t *testing.T, text string) (v T) {
	t.Helper()
	must(t, json.Unmarshal([]byte(text), &v))
	return v
}
