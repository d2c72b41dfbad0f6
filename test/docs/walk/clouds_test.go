package walk

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane/assets"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/isolated"
	"github.com/egress-proxies/egress-proxies-operator/test/cloudaccount"
)

// Each guide has a network namespace of its own, in which the default ports are free and no real
// cloud can be reached.

func TestCloudGuide_AWS(t *testing.T)          { followCloudGuide(t, "aws") }
func TestCloudGuide_DigitalOcean(t *testing.T) { followCloudGuide(t, "digitalocean") }
func TestCloudGuide_Google(t *testing.T)       { followCloudGuide(t, "gcp") }

func TestCloudGuide_Hetzner(t *testing.T) {
	followCloudGuide(t, "hetzner", step{command: "cat crawled.txt", want: []string{"Welcome to the shop."}})
}

// followCloudGuide runs the commands of a provider's page, and then the steps in after.
func followCloudGuide(t *testing.T, kind string, after ...step) {
	if os.Getenv("WALK") != "1" {
		t.Skip("WALK is not 1: make test-docs follows the pages")
	}

	require(t, "curl", "scrapy")
	controlPlane, err := assets.Ensure(t.Context(), os.Stderr)
	if err != nil {
		t.Fatal(err)
	}

	if !isolated.Inside() {
		t.Parallel()
		isolated.Rerun(t)
		return
	}

	page := "docs/providers/" + kind + ".md"
	steps, err := stepsOf(filepath.Join("../../..", page))
	if err != nil {
		t.Fatal(err)
	}

	destroy := slices.IndexFunc(steps, func(st step) bool { return st.command == "epx down --destroy" })
	if destroy < 0 {
		t.Fatalf("%s does not delete its VMs", page)
	}
	// Some clouds confirm only after six minutes that a new VM is gone.
	steps[destroy].limit = 10 * time.Minute
	fetch := step{command: `curl -fsS -x "$(epx url)" --cacert "$SSL_CERT_FILE" https://shop.example/`, want: []string{"Welcome to the shop."}}

	account, sh := openCloudAccount(t, kind, controlPlane)
	for _, st := range slices.Concat(steps[:destroy], []step{fetch}, steps[destroy:], after) {
		st.check(t, sh, page)
	}

	if n := account.Billed(); n > 0 {
		t.Fatalf("%d resources are still billed", n)
	}
	fmt.Printf("proved: %d commands of %s, followed word for word against an emulator\n", len(steps), page)
}

// openCloudAccount returns an emulated cloud account, and a shell in a Scrapy project. The shell
// has no credentials but those of that account.
func openCloudAccount(t *testing.T, kind, controlPlane string) (*cloudaccount.Account, *shell) {
	bin, err := filepath.Abs("../../../bin")
	if err != nil {
		t.Fatal(err)
	}

	home := t.TempDir()
	if err := os.CopyFS(home, os.DirFS("testdata/crawler")); err != nil {
		t.Fatal(err)
	}

	account, err := cloudaccount.Open(kind, home)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(account.Close)

	env := slices.Concat(account.Env, []string{"PATH=" + account.Bin + ":" + bin + ":" + os.Getenv("PATH"), "KUBEBUILDER_ASSETS=" + controlPlane})
	t.Cleanup(func() {
		down := exec.Command(filepath.Join(bin, "epx"), "down")
		down.Env = env
		if out, err := down.CombinedOutput(); err != nil {
			t.Errorf("epx down: %v\n%s", err, out)
		}
	})
	return account, newShell(t, home, env)
}
