package overlay

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// addedSource becomes an additional file of package runtime. If ScheduleVariable is set, the
// process schedules its goroutines deterministically, with that value as the seed. Each synctest
// bubble starts again from that seed, and with every sync.Pool empty.
const addedSource = `package runtime

import _ "unsafe"

var exactSchedule bool
var scheduleState uint64

func beginSchedule() {
	seed := gogetenv("` + ScheduleVariable + `")
	exactSchedule = seed != ""
	scheduleState = 0
	for i := range len(seed) {
		scheduleState = 131*scheduleState + uint64(seed[i])
	}
	if exactSchedule && poolcleanup != nil {
		poolcleanup()
		poolcleanup() // A pool keeps its items for one more cycle.
	}
}

// scheduleRand is the generator SplitMix64 within a bubble.
//
//go:linkname scheduleRand
func scheduleRand() uint64 {
	if !exactSchedule || getg().bubble == nil {
		return rand()
	}
	scheduleState += 0x9e3779b97f4a7c15
	x := (scheduleState ^ scheduleState>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
`

// ScheduleVariable is the environment variable from which the changed runtime takes its seed.
const ScheduleVariable = "SIMULATION_SCHEDULE"

// ScheduleEnv returns the environment in which a program with the changed runtime follows the schedule
// of that seed. The order of the goroutines stays the same only with one thread, and without garbage
// collections that are triggered in real time, so the program must collect its garbage itself.
func ScheduleEnv(seed string) []string {
	return []string{ScheduleVariable + "=" + seed, "GOMAXPROCS=1", "GOGC=off"}
}

// edit replaces text that must occur exactly once in a file of the standard library.
type edit struct{ file, from, to string }

func insertAfter(file, text, addition string) edit { return edit{file, text, text + addition} }

// edits remove the ways in which randomness and real time affect the order of goroutines on one thread.
var edits = []edit{
	// The hash functions of maps, and the seeds that packages draw when the program starts, are the
	// same in each process.
	{"runtime/rand.go", "globalRand.state.Init(*seed)", "globalRand.state.Init([32]byte{})"},
	insertAfter("runtime/synctest.go", "func synctestRun(f func()) {", " beginSchedule();"),
	// Maps consume no random numbers, so that an additional map, such as one for a trace, does not
	// shift the numbers that other code gets.
	insertAfter("runtime/rand.go", "func rand() uint64 {", " if exactSchedule && getg().bubble != nil { return 1 };"),
	{"math/rand/rand.go", "runtime_rand runtime.rand", "runtime_rand runtime.scheduleRand"},
	{"math/rand/v2/rand.go", "runtime_rand runtime.rand", "runtime_rand runtime.scheduleRand"},
	// These choose among the ready cases of a select, and among timers for the same moment.
	{"runtime/select.go", "cheaprandn(uint32(norder + 1))", "uint32(scheduleRand() % uint64(norder+1))"},
	{"runtime/time.go", "t.rand = cheaprand()", "t.rand = uint32(scheduleRand())"},
	// Real time neither preempts a goroutine nor changes the order in which a mutex wakes its waiters.
	insertAfter("runtime/proc.go", "func retake(now int64) uint32 {", " if exactSchedule { return 0 };"),
	insertAfter("runtime/sema.go", "func internal_sync_nanotime() int64 {", " if exactSchedule { return 1 };"),
	// schedtick also counts the garbage collector's goroutines, so it must not affect the order.
	{"runtime/proc.go", "if pp.schedtick%61 == 0 &&", "if !exactSchedule && pp.schedtick%61 == 0 &&"},
	// A goroutine that real time wakes does not push the next one of a bubble to the end of the queue.
	insertAfter("runtime/proc.go", "func runqput(pp *p, gp *g, next bool) {", " if exactSchedule && gp.bubble == nil { next = false };"),
	// The size of the heap, which varies, decides when garbage is collected. A collection therefore
	// empties no pool: a new timer draws a random number, which a reused one may not.
	{"runtime/mgc.go", "if poolcleanup != nil {", "if !exactSchedule && poolcleanup != nil {"},
}

// ExactSchedule returns the changes to the standard library in goroot that make the order of
// goroutines depend only on the seed.
func ExactSchedule(goroot string) (Sources, error) {
	library := filepath.Join(goroot, "src")
	sources := Sources{filepath.Join(library, "runtime/exact_schedule.go"): addedSource}
	for _, e := range edits {
		path := filepath.Join(library, e.file)
		if sources[path] == "" {
			original, err := os.ReadFile(path)
			if err != nil {
				return nil, err
			}
			sources[path] = string(original)
		}

		if n := strings.Count(sources[path], e.from); n != 1 {
			return nil, fmt.Errorf("%s has %q %d times instead of once", e.file, e.from, n)
		}
		sources[path] = strings.Replace(sources[path], e.from, e.to, 1)
	}
	return sources, nil
}
