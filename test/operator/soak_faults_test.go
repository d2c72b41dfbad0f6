package operator

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// killOneByOne kills one process at a time until ctx ends. The last leader survives the second half
// of the run, so that a leak in it can show. Once that leader has warmed up, the crawl pauses once,
// and killOneByOne returns the resource usage during that pause.
func (s *soak) killOneByOne(ctx context.Context) (early soakUsage) {
	kinds := []struct {
		victim, figure string
		kill           func()
	}{
		{"proxy", "proxy_kills", s.killProxy}, {"gateway", "gateway_kills", s.killGateway}, {"valkey", "valkey_kills", s.killValkey},
		{"leader", "leader_kills", s.killLeader}, {"leader", "leader_freezes", s.freezeLeader}, {"API server", "api_server_outages", s.cutOffAPIServer},
	}
	// The pauses vary, so that each kind of kill meets each phase of the load.
	for turn := 0; idle(ctx, 4*time.Second+rand.N(6*time.Second)); turn++ {
		if early == nil && time.Since(s.began) > s.length*5/8 {
			early = s.rest()
		}

		kind := kinds[turn%len(kinds)]
		if kind.victim == "leader" && time.Since(s.began)+electionLease > s.length/2 {
			continue
		}

		s.note("adding to the %s", kind.figure)
		kind.kill()
		s.count(kind.figure, 1)
	}
	return early
}

// killProxy kills a Ready member of the pool. The operator has to replace it. The first kills wait
// for a member that is in the middle of a page, so that a short run has that case too.
func (s *soak) killProxy() {
	aimed := time.Since(s.began) < 3*time.Minute
	eventually.True(s.T, "a member to kill", func() bool {
		members := s.members()
		p := members[rand.N(len(members))]
		return p.Status.Phase == v1alpha1.PhaseReady && slices.ContainsFunc(s.processes(), func(pid int) bool {
			cmdline, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
			due := !aimed || s.web.slow.isSendingThrough(p.Status.IP)
			if !due || !strings.Contains(string(cmdline), provider.NameFromUID(string(p.UID))) {
				return false
			}
			s.lastProxyKill.Store(new(time.Now()))
			return syscall.Kill(pid, syscall.SIGKILL) == nil
		})
	})
}

// killGateway starts the successor on the same address. Otherwise a part of each Budget would be
// withheld for five minutes.
func (s *soak) killGateway() {
	g := s.gateways[1].Load()
	s.killedGateways.Store(g, time.Now())
	if g.kill(s.T); g.ProcessState.Exited() {
		s.Errorf("the second gateway had exited by itself: %s", g.ProcessState)
	}
	idle(s.Context(), 2*time.Second)
	s.gateways[1].Store(s.startChartGateway(g.address))
}

// killValkey restarts Valkey empty the first time, and later with the content that it had after the
// previous restart.
func (s *soak) killValkey() {
	awaitStore := func(up string) {
		eventually.True(s.T, "lease_store_up is "+up, func() bool {
			return sample(scrape(s.replicas[0].Load().metrics), "proxy_operator_lease_store_up") == up
		})
	}

	s.valkey.Kill()
	awaitStore("0")
	idle(s.Context(), 3*time.Second)

	fatal(s.T, s.valkey.Restart())
	awaitStore("1")
	s.valkey.Do(s.T, "SAVE")
}

func (s *soak) killLeader() {
	killed := time.Now()
	s.replicas[0].Load().kill(s.T)
	s.awaitTakeover(killed)
}

// freezeLeader leaves the leader's connections open and silent for the rest of the run, as the loss
// of its node would.
func (s *soak) freezeLeader() {
	frozen := time.Now()
	s.freezeOutsideLock(s.replicas[0].Load())
	s.awaitTakeover(frozen)
}

// cutOffAPIServer makes the API server unavailable to both replicas until the leader has been cut
// off for a while. The same replica must lead afterwards, and must serve throughout, so this period
// is not added to s.outages.
func (s *soak) cutOffAPIServer() {
	leader := s.replicas[0].Load()
	s.apiServer.set([]apiFault{apiRefuses, apiIsSilent, apiDeniesWrites}[rand.N(3)])
	eventually.True(s.T, "the leader is cut off", leader.isCutOff)
	idle(s.Context(), 8*time.Second)
	s.apiServer.set(apiWorks)
	eventually.True(s.T, "the same replica leads again", leader.leads)
}

// freezeOutsideLock suspends an operator while it does not hold the lock on the provider's state
// directory, which it would never release. Replicas on different nodes share no such lock.
func (s *soak) freezeOutsideLock(operator *operatorProcess) {
	dir, err := os.Open(s.dir)
	fatal(s.T, err)
	defer dir.Close()

	fatal(s.T, syscall.Flock(int(dir.Fd()), syscall.LOCK_EX))
	fatal(s.T, operator.Process.Signal(syscall.SIGSTOP))
	var stopped unix.Siginfo
	fatal(s.T, unix.Waitid(unix.P_PID, operator.Process.Pid, &stopped, unix.WSTOPPED|unix.WNOWAIT, nil))
}

func (s *soak) awaitTakeover(since time.Time) {
	standby := s.replicas[1].Load()
	s.leaderless.Store(true)
	s.replicas[0].Store(standby)
	standby.eventually(s.T, "/v1/proxies", http.StatusOK)
	s.leaderless.Store(false)
	s.outages = append(s.outages, period{since, time.Now()})
	s.replicas[1].Store(s.startReplica())
}
