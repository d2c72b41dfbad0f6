package pushback_test

import (
	"os"
	"runtime"
	"syscall"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/overlay"
)

// followsSchedule reports whether a seed decides the order of this process's goroutines. Nothing but
// inBubble collects its garbage then.
func followsSchedule() bool { return os.Getenv(overlay.ScheduleVariable) != "" }

// inBubble runs f in simulated time. Every test must use it in place of synctest.Test. If the process
// follows a schedule, it collects garbage at fixed times, while nothing else can run.
func inBubble(t *testing.T, f func(t *testing.T)) {
	if !followsSchedule() {
		synctest.Test(t, f)
		return
	}

	const interval = 20*time.Second + 1
	collectIfGrown() // Many crawls are shorter than the interval.
	cryptotest.SetGlobalRandom(t, uint64(*firstSeed))
	synctest.Test(t, func(t *testing.T) {
		go func() {
			for sleep(t.Context(), interval) {
				synctest.Wait()
				collectIfGrown()
			}
		}()
		f(t)
	})
}

// collectAt is the size of the heap, in bytes, at which the next collection is due.
var collectAt uint64 = leastGarbage

const leastGarbage = 128 << 20

func collectIfGrown() {
	var heap runtime.MemStats
	runtime.ReadMemStats(&heap)
	if heap.HeapAlloc >= collectAt {
		runtime.GC()
		runtime.ReadMemStats(&heap)
		collectAt = 2*heap.HeapAlloc + leastGarbage
	}
}

// mostMemory is the memory, in bytes, at which a process that follows a schedule ends with "out of
// memory" and the stacks of its goroutines. A goroutine that spins stops the simulated time, and with it
// the collections, so it would take all of the machine's memory within minutes.
const mostMemory = 2 << 30

// limitMemory applies mostMemory to this process, and to the processes of its worlds, which inherit it.
func limitMemory() error {
	if !followsSchedule() && *worlds == 0 {
		return nil
	}

	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_DATA, &limit); err != nil {
		return err
	}
	limit.Cur = min(limit.Cur, mostMemory)
	return syscall.Setrlimit(syscall.RLIMIT_DATA, &limit)
}
