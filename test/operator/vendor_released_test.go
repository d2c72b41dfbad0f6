package operator

import (
	"bufio"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/demovendor"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// releaseWithoutVendors is the last release whose clients know nothing of rotating Proxies.
const releaseWithoutVendors = "95653cd"

func TestVendor_TheReleasedGoClientLeases(t *testing.T) {
	tier.Full(t, "it builds a client of the release, and waits for a renewal")
	t.Parallel()
	dir := t.TempDir()
	if out, err := exec.CommandContext(t.Context(), "../upgrade/build", releaseWithoutVendors, dir, "crawler").CombinedOutput(); err != nil {
		t.Fatalf("building the crawler: %v\n%s", err, out)
	}

	x := newVendorCrawl(t, demovendor.Username, demovendor.Password)
	vendor := x.addVendor("http")
	x.allReady()
	site := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if exit, _, _ := net.SplitHostPort(r.RemoteAddr); isVendorExit(exit) {
			io.WriteString(w, "page")
		}
	})

	crawler := exec.CommandContext(t.Context(), filepath.Join(dir, "crawler"), x.operator.url(), site.URL, "http")
	crawler.Env = []string{"TOKEN=" + testToken}
	crawler.Stderr = os.Stderr
	stdin, err := crawler.StdinPipe()
	fatal(t, err)
	stdout, err := crawler.StdoutPipe()
	fatal(t, err)
	fatal(t, crawler.Start())

	var mu sync.Mutex
	counts := map[string]int{}
	var reading sync.WaitGroup
	defer reading.Wait()
	defer stdin.Close()
	reading.Go(func() {
		for lines := bufio.NewScanner(stdout); lines.Scan(); {
			var line struct{ Worker, Operation, Result string }
			if json.Unmarshal(lines.Bytes(), &line) != nil || line.Result != "ok" {
				t.Errorf("the crawler says: %s", lines.Bytes())
			}
			mu.Lock()
			counts[line.Worker+" "+line.Operation]++
			mu.Unlock()
		}
	})

	eventually.True(t, "a renewal and ten leases", func() bool {
		mu.Lock()
		defer mu.Unlock()
		return t.Failed() || counts["hold/http renew"] > 0 && counts["cycle/http fetch"] >= 10
	})

	stdin.Close()
	reading.Wait()
	fatal(t, crawler.Wait())
	if ids, leases := len(idsAt(vendor)), counts["cycle/http fetch"]; ids < leases {
		t.Errorf("%d leases had only %d different IDs", leases, ids)
	}
}

// pythonCrawler prints the exits of a lease, of the same lease after a renewal, of a second lease,
// and of one after a ban.
const pythonCrawler = `
import sys
import urllib.request
from egress_proxies import Client, Lease

api, token, site = sys.argv[1:]
client = Client(api, token)

def exit_of(lease: Lease) -> str:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({"http": lease.proxy_url}))
    with opener.open(site, timeout=30) as response:
        return str(response.read().decode())

first = client.acquire("shop.example", selector={"country": "de"})
second = client.acquire("shop.example")
print(exit_of(first), exit_of(client.renew(first)), exit_of(second))
client.report(first, "banned")
client.release(first)
client.release(second)
print(exit_of(client.acquire("shop.example")))
`

func TestVendor_TheReleasedPythonClientLeases(t *testing.T) {
	tier.Full(t, "it needs the release from Git")
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("python3 is not installed")
	}
	t.Parallel()
	dir := t.TempDir()
	extract := exec.CommandContext(t.Context(), "bash", "-ec", `set -o pipefail; git -C ../.. archive "$0:clients/python/src" | tar -x -C "$1"`, releaseWithoutVendors, dir)
	if out, err := extract.CombinedOutput(); err != nil {
		t.Fatalf("extracting the release, which a shallow clone lacks: %v\n%s", err, out)
	}

	x := newVendorCrawl(t, demovendor.Username, demovendor.Password)
	vendor := x.addVendor("http")
	x.allReady()

	crawler := exec.CommandContext(t.Context(), "python3", "-c", pythonCrawler, x.operator.url(), testToken, "http://"+x.site+"/")
	crawler.Env = []string{"PYTHONPATH=" + dir, "PATH=" + os.Getenv("PATH")}
	out, err := crawler.CombinedOutput()
	exits := strings.Fields(string(out))
	if err != nil || len(exits) != 4 {
		t.Fatalf("%v\n%s", err, out)
	}

	first, renewed, second, next := exits[0], exits[1], exits[2], exits[3]
	if !isVendorExit(first) || renewed != first || second == first || next == first {
		t.Errorf("a lease had %s and then %s, another had %s, and one after the ban had %s", first, renewed, second, next)
	}
	if names := strings.Join(vendor.Usernames(), " "); strings.Count(names, "-cc-DE-") != 2 {
		t.Errorf("two requests selected a country, and the vendor saw %s", names)
	}
}
