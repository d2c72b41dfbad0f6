package operator

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

// soakResources lists the resources whose usage must stay flat. Each may grow by a share of its
// earlier value plus a constant.
var soakResources = [...]struct {
	name, series       string
	unit, share, slack float64
}{
	{"heap_mib", "go_memstats_heap_alloc_bytes", 1 << 20, 0.1, 0.5},
	{"resident_mib", anonymousSeries, 1 << 10, 0.1, 2},
	{"goroutines", "go_goroutines", 1, 0, 8},
	{"descriptors", "process_open_fds", 1, 0, 8},
}

// anonymousSeries names the resident memory that no file backs, in KiB. The whole resident memory
// would include the program's code, whose pages the kernel drops and reads again at any time.
const anonymousSeries = "anonymous_memory_kib"

// soakProcess is a long-lived process with the address of its metrics.
type soakProcess struct {
	pid     int
	metrics string
}

// readings returns the metrics of p, with anonymousSeries added if the system reports it.
func (p soakProcess) readings() string {
	memory, _ := os.ReadFile(fmt.Sprintf("/proc/%d/smaps_rollup", p.pid))
	_, rest, _ := strings.Cut(string(memory), "\nAnonymous:")
	kib, _, _ := strings.Cut(rest, "kB")
	return fmt.Sprintf("%s\n%s %s\n", scrape(p.metrics), anonymousSeries, strings.TrimSpace(kib))
}

// soakRest outlasts the minute for which a gateway keeps idle connections to the operator.
const soakRest = 65 * time.Second

// soakUsage has the lowest value of each resource, keyed by the names of the process and the resource.
type soakUsage map[[2]string]float64

// work repeats visit until ctx ends, except during a rest. A visit must close its connections.
func (s *soak) work(ctx context.Context, visit func()) {
	for ctx.Err() == nil {
		func() {
			s.working.RLock()
			defer s.working.RUnlock()
			visit()
		}()
	}
}

// rest pauses all clients, and returns the lowest readings of the long-lived processes. The lowest
// readings exclude the load, the idle connections and the garbage, which all vary from minute to
// minute. They do include a leak.
func (s *soak) rest() soakUsage {
	s.resting.Store(true)
	s.working.Lock()
	defer s.working.Unlock()
	defer s.resting.Store(false)

	s.note("resting")
	gateway, leader, standby := s.gateways[0].Load(), s.replicas[0].Load(), s.replicas[1].Load()
	processes := map[string]soakProcess{
		"gateway": {gateway.Process.Pid, gateway.status},
		"leader":  {leader.Process.Pid, leader.metrics},
		"standby": {standby.Process.Pid, standby.metrics},
	}

	usage := soakUsage{}
	// Frequent scrapes also trigger garbage collections, and ensure a reading soon after each one.
	for began := time.Now(); time.Since(began) < soakRest; idle(s.Context(), 200*time.Millisecond) {
		for process, p := range processes {
			metrics := p.readings()
			for _, resource := range soakResources {
				n, err := strconv.ParseFloat(sample(metrics, resource.series), 64)
				if err != nil {
					s.Fatalf("%s of the %s: %v", resource.series, process, err)
				}
				key := [2]string{process, resource.name}
				if lowest, found := usage[key]; !found || n/resource.unit < lowest {
					usage[key] = n / resource.unit
				}
			}
		}
	}
	return usage
}

// watch counts the pool's rotations and changes of size from the replicas' metrics, once a second.
func (s *soak) watch(ctx context.Context) {
	desired, rotations := 0.0, map[string]float64{}
	for idle(ctx, time.Second) {
		for _, address := range []string{s.replicas[0].Load().metrics, s.replicas[1].Load().metrics} {
			metrics := scrape(address)
			pool := fmt.Sprintf(`namespace=%q,pool="de"`, s.ns)
			if n, err := strconv.ParseFloat(sample(metrics, `proxy_operator_pool_members_deleted_total{cause="banned",`+pool+`}`), 64); err == nil {
				s.count("rotations", n-rotations[address])
				rotations[address] = n
			}
			if n, err := strconv.ParseFloat(sample(metrics, `proxy_operator_pool_members{`+pool+`,state="desired"}`), 64); err == nil {
				if n < desired {
					s.count("scale_downs", 1)
				} else if n > desired && desired > 0 {
					s.count("scale_ups", 1)
				}
				desired = n
			}
		}
	}
}

// checkFlat compares the resource usage during the pause after the crawl with that during the
// earlier pause.
func (s *soak) checkFlat(early, late soakUsage) {
	for _, process := range []string{"gateway", "leader", "standby"} {
		for _, resource := range soakResources {
			name, key := process+"_"+resource.name, [2]string{process, resource.name}
			s.print(name+"_early", early[key])
			s.atMost(name+"_late", late[key], early[key]*(1+resource.share)+resource.slack)
		}
	}
}
