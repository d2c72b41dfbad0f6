package upgrade

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// outcome is a line of the crawler's output.
type outcome struct{ Worker, Operation, Result, Message string }

func (o outcome) kind() string { return o.Operation + " " + o.Result }

// These are all the errors that docs/operations/upgrade-backup.md allows.
var (
	// A lease of the old ledger ends, and a report on it is rejected. A worker holds one lease at a
	// time, so it sees each of these errors at most once.
	ledgerErrors = []string{"lease epoch_changed", "lease unknown_lease", "report unknown_lease"}
	// The client tries again by itself while no leader serves, and if the ledger changes during a
	// grant.
	retriedErrors = []string{"retry no_response", "retry not_leader", "retry epoch_changed"}
)

// traffic is a running crawler.
type traffic struct {
	t       *testing.T
	proxies []string
	stdin   io.Closer
	ended   chan error

	mu       sync.Mutex
	outcomes []outcome
}

// startSite serves the page that the crawler and the probes fetch, and returns its URL.
func startSite(t *testing.T, ip string) string {
	t.Helper()
	return servers.Site(t, net.JoinHostPort(ip, "0"), func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "page") })
}

// startTraffic runs the crawler, and returns when every kind of operation has succeeded on every proxy.
func startTraffic(t *testing.T, program, api, token, site string, proxies []string) *traffic {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, append([]string{api, site}, proxies...)...)
	cmd.Env, cmd.Stderr = []string{"TOKEN=" + token}, os.Stderr
	stdin, err := cmd.StdinPipe()
	must(t, err)
	stdout, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())

	c := &traffic{t: t, proxies: proxies, stdin: stdin, ended: make(chan error, 1)}
	go func() { c.ended <- errors.Join(c.read(stdout), cmd.Wait()) }()

	c.awaitEveryOperation(0)
	for _, o := range c.since(0) {
		if o.Result != "ok" && o.Operation != "retry" {
			t.Fatalf("before the upgrade: %+v", o)
		}
	}
	return c
}

func (c *traffic) read(from io.Reader) error {
	for lines := json.NewDecoder(from); lines.More(); {
		var o outcome
		if err := lines.Decode(&o); err != nil {
			return err
		}
		c.mu.Lock()
		c.outcomes = append(c.outcomes, o)
		c.mu.Unlock()
	}
	return nil
}

// now returns a position in the crawler's output.
func (c *traffic) now() int { return len(c.since(0)) }

func (c *traffic) since(position int) []outcome {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.outcomes[position:]
}

// await waits until each of the workers has succeeded in each of the operations since the position.
// A "*" in a worker's name stands for every proxy.
func (c *traffic) await(position int, workers []string, operations ...string) {
	c.t.Helper()
	missing := map[outcome]bool{}
	for _, worker := range workers {
		for _, proxy := range c.proxies {
			for _, operation := range operations {
				missing[outcome{Worker: strings.Replace(worker, "*", proxy, 1), Operation: operation, Result: "ok"}] = true
			}
		}
	}

	err := eventually.Within(time.Minute).Poll(func() error {
		for _, o := range c.since(position) {
			delete(missing, o)
			position++
		}
		if len(missing) > 0 {
			return fmt.Errorf("the crawler never succeeded in %v", slices.Collect(maps.Keys(missing)))
		}
		return nil
	})
	if err != nil {
		c.t.Fatalf("%v\nIt counted %s", err, c.counts())
	}
}

// holders are the workers that keep their lease for as long as they can.
var holders = []string{"hold/*", "hold-alone/*"}

func (c *traffic) awaitEveryOperation(position int) {
	c.t.Helper()
	c.await(position, []string{"cycle/*"}, "acquire", "fetch", "report", "release")
	c.await(position, []string{"list"}, "list")
	c.await(position, holders, "fetch", "renew")
}

// finish is called once the old operator has ended. It waits until the new one has served every
// operation, stops the crawler, and checks every error that the crawler has seen.
func (c *traffic) finish() {
	c.t.Helper()
	c.awaitEveryOperation(c.now())
	must(c.t, c.stdin.Close())
	must(c.t, eventually.Receive(c.t, "the end of the crawler", c.ended))

	seen, lost := map[string]int{}, 0
	for _, o := range c.since(0) {
		key := o.Worker + ": " + o.kind()
		seen[key]++
		switch {
		case o.Result == "ok", slices.Contains(retriedErrors, o.kind()):
		case !slices.Contains(ledgerErrors, o.kind()):
			if seen[key] == 1 {
				c.t.Errorf("an error that the documentation does not allow: %+v", o)
			}
		case seen[key] == 2:
			c.t.Errorf("a worker lost more than one lease: %+v", o)
		case o.Operation == "lease" && strings.HasPrefix(o.Worker, "hold"):
			lost++
		}
	}

	if want := len(holders) * len(c.proxies); lost != want {
		c.t.Errorf("%d held leases ended with the old ledger, want %d", lost, want)
	}
	c.t.Logf("the crawler counted %s", c.counts())
}

func (c *traffic) counts() string {
	counts := map[string]int{}
	for _, o := range c.since(0) {
		counts[o.kind()]++
	}
	var parts []string
	for _, kind := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%s: %d", kind, counts[kind]))
	}
	return strings.Join(parts, ", ")
}
