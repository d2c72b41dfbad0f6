package upgrade

import (
	"bufio"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// leasing is a running program of the package crawler.
type leasing struct {
	t       *testing.T
	proxies []string
	stdin   io.Closer
	ended   chan error

	mu sync.Mutex
	// counts says how often the crawler has printed each line.
	counts map[string]int
}

// startSite serves the page that the crawler and the probes fetch, and returns its URL.
func startSite(t *testing.T, ip string) string {
	t.Helper()
	return servers.Site(t, net.JoinHostPort(ip, "0"), func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "page") })
}

// startLeasing runs the crawler, and returns when each worker has fetched pages.
func startLeasing(t *testing.T, program, api, token, site string, proxies []string) *leasing {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, append([]string{api, site}, proxies...)...)
	cmd.Env, cmd.Stderr = []string{"TOKEN=" + token}, os.Stderr
	stdin, err := cmd.StdinPipe()
	must(t, err)
	stdout, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())

	l := &leasing{t: t, proxies: proxies, stdin: stdin, ended: make(chan error, 1), counts: map[string]int{}}
	go func() { l.ended <- errors.Join(l.read(stdout), cmd.Wait()) }()
	t.Cleanup(func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		t.Logf("the crawler counted %v", l.counts)
	})

	l.await("cycle/* page", "hold/* page")
	return l
}

func (l *leasing) read(from io.Reader) error {
	lines := bufio.NewScanner(from)
	for lines.Scan() {
		l.mu.Lock()
		l.counts[lines.Text()]++
		l.mu.Unlock()
	}
	return lines.Err()
}

func (l *leasing) count(line string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.counts[line]
}

// await waits until the crawler has printed each of the lines again. A "*" stands for every proxy.
func (l *leasing) await(lines ...string) {
	l.t.Helper()
	before := map[string]int{}
	for _, line := range lines {
		for _, proxy := range l.proxies {
			line := strings.Replace(line, "*", proxy, 1)
			before[line] = l.count(line)
		}
	}

	for line, count := range before {
		eventually.Within(time.Minute).True(l.t, "the crawler's line "+line, func() bool { return l.count(line) > count })
	}
}

// finish is called once the old operator has ended. It waits until the new one has granted and
// renewed leases, stops the crawler, and checks that it has met no error. losses is the number of
// leases that a worker may lose, which is 1 without a lease store.
func (l *leasing) finish(losses int) {
	l.t.Helper()
	l.await("hold/* renewal", "cycle/* page")
	must(l.t, l.stdin.Close())
	must(l.t, eventually.Receive(l.t, "the end of the crawler", l.ended))

	for line, count := range l.counts {
		if event := strings.Fields(line)[1]; event == "error" || event == "loss" && count > losses {
			l.t.Errorf("the crawler has printed %d times: %s", count, line)
		}
	}
}
