package supervisor

import (
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/time/rate"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/catch"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/proctree"
)

const (
	// threadMemory is for how long a thread ID is assumed not to be reused.
	threadMemory = time.Second
	// leastPruned is the number of crawlers from which those that have ended are forgotten.
	leastPruned = 1024
)

// activity records where the processes of the run connect. It implements catch.Observer.
type activity struct {
	note func(string)
	// failures limits the notes, because every connection of a crawler tends to fail alike.
	failures rate.Sometimes

	mu       sync.Mutex
	found    Result
	crawlers map[proctree.ID]bool
	// pruneAt is the number of crawlers at which they are pruned next.
	pruneAt int
	// threads have crawled since threadsSince. They save most connections the reading of /proc.
	threads      map[int]bool
	threadsSince time.Time
}

func newActivity(note func(string)) *activity {
	return &activity{
		note: note, failures: rate.Sometimes{Interval: time.Minute},
		crawlers: map[proctree.ID]bool{}, pruneAt: leastPruned, threads: map[int]bool{},
	}
}

func (a *activity) Crawls(thread int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.found.HasCrawled = true
	if time.Since(a.threadsSince) > threadMemory {
		clear(a.threads)
		a.threadsSince = time.Now()
	}
	if a.threads[thread] {
		return
	}
	a.threads[thread] = true

	// A loop of curl commands is a crawler, although each of them is gone at once.
	p, err := proctree.OfThread(thread)
	for ; err == nil && !a.crawlers[p.ID] && p.PID != os.Getpid(); p, err = proctree.Read(p.Parent) {
		a.crawlers[p.ID] = true
	}

	if len(a.crawlers) >= a.pruneAt {
		maps.DeleteFunc(a.crawlers, func(id proctree.ID, _ bool) bool { return !id.Exists() })
		a.pruneAt = max(leastPruned, 2*len(a.crawlers))
	}
}

func (a *activity) ConnectsDirectly(thread int, to netip.AddrPort) {
	a.mu.Lock()
	defer a.mu.Unlock()
	isListed := slices.ContainsFunc(a.found.Direct, func(c DirectConnection) bool { return c.Address == to.String() })
	if !isListed && len(a.found.Direct) < maxListed {
		p, _ := proctree.OfThread(thread) // The address matters more than the name.
		a.found.Direct = append(a.found.Direct, DirectConnection{Address: to.String(), Program: p.Name})
	}
}

func (a *activity) IsHidden(thread int) {
	p, _ := proctree.OfThread(thread) // The system may hide even the name.
	hidden := Process{Name: p.Name, PID: p.PID}
	if p.PID == 0 {
		hidden = Process{Name: "unknown", PID: thread}
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	isListed := slices.ContainsFunc(a.found.Hidden, func(p Process) bool { return p.Name == hidden.Name })
	if !isListed && len(a.found.Hidden) < maxListed {
		a.found.Hidden = append(a.found.Hidden, hidden)
		a.note(DescribeHidden([]Process{hidden}))
	}
}

func (a *activity) Failed(err error) { a.failures.Do(func() { a.note(err.Error()) }) }

func (a *activity) IsCrawler(pid int) bool {
	p, err := proctree.Read(pid)
	return err == nil && a.isCrawler(p)
}

func (a *activity) isCrawler(p proctree.Process) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.crawlers[p.ID]
}

func (a *activity) result() Result {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.found
}

// askOuterRun finds the crawlers that the Catcher of an outer run has seen.
func (a *activity) askOuterRun() {
	for _, p := range proctree.ReadAll().Below(os.Getpid()) {
		if !a.isCrawler(p) && catch.IsCrawler(p.PID) {
			a.Crawls(p.PID)
		}
	}
}

// search finds the crawlers that have a connection to one of the gateway's ports at this moment. It
// stands in for the Catcher, which sees every connection.
func (a *activity) search(gatewayPorts []uint16) {
	owners := map[string][]int{}
	for _, p := range proctree.ReadAll().Below(os.Getpid()) {
		if proc, err := procfs.NewProc(p.PID); err == nil && !a.isCrawler(p) {
			files, _ := proc.FileDescriptorTargets() // The process may have ended.
			for _, file := range files {
				if strings.HasPrefix(file, "socket:") {
					owners[file] = append(owners[file], p.PID)
				}
			}
		}
	}

	system, err := procfs.NewDefaultFS()
	if err != nil || len(owners) == 0 {
		return
	}
	v4, _ := system.NetTCP()  //nolint:staticcheck // some kernels and sandboxes have no sock_diag
	v6, _ := system.NetTCP6() //nolint:staticcheck // as above
	for _, socket := range slices.Concat(v4, v6) {
		if slices.Contains(gatewayPorts, uint16(socket.RemPort)) { //nolint:gosec // a port has 16 bits
			for _, pid := range owners[fmt.Sprintf("socket:[%d]", socket.Inode)] {
				a.Crawls(pid)
			}
		}
	}
}
