package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/overlay"
)

const (
	simulationDir   = "test/pushback"
	worldsPerFamily = 3
)

// test is one test function, or one generated world, which runs in a process of its own.
type test struct {
	name string
	// key changes with the test's file, so that a test with a new case is run again.
	key       string
	dir       string
	program   string
	arguments []string
	env       []string
	isWorld   bool
}

// buildTests compiles the tests of a directory with the given sources, and returns those whose
// names match.
func buildTests(ctx context.Context, dir string, sources overlay.Sources, scratch string, match *regexp.Regexp) ([]test, error) {
	tests, err := listTests(dir, filepath.Join(scratch, filepath.Base(dir)+".test"), match)
	if err != nil || len(tests) == 0 {
		return nil, err
	}

	if dir == simulationDir {
		if sources, err = withExactSchedule(ctx, sources); err != nil {
			return nil, err
		}
	}
	file, err := sources.Write(scratch)
	if err != nil {
		return nil, err
	}

	build := exec.CommandContext(ctx, "go", "test", "-C", dir, "-c", "-vet=off", "-overlay", file, "-o", tests[0].program)
	if printed, err := build.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("building the tests of %s: %w: %s", dir, err, printed)
	}
	return tests, nil
}

func withExactSchedule(ctx context.Context, sources overlay.Sources) (overlay.Sources, error) {
	goroot, err := exec.CommandContext(ctx, "go", "env", "GOROOT").Output()
	if err != nil {
		return nil, err
	}
	all, err := overlay.ExactSchedule(strings.TrimSpace(string(goroot)))
	if err != nil {
		return nil, err
	}
	maps.Copy(all, sources)
	return all, nil
}

var testFunction = regexp.MustCompile(`(?m)^func (Test\w+)\(\w+ \*testing\.T\)`)

func listTests(dir, program string, match *regexp.Regexp) ([]test, error) {
	files, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	if err != nil {
		return nil, err
	}

	var tests []test
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		for _, found := range testFunction.FindAllStringSubmatch(string(source), -1) {
			function := found[1]
			t := test{name: filepath.Base(dir) + "." + function, dir: dir, program: program}
			t.key = fmt.Sprintf("%s %.4x", t.name, sha256.Sum256(source))
			t.arguments = []string{"-test.run=^" + function + "$", "-test.failfast"}
			switch {
			case !match.MatchString(t.name):
			case strings.HasPrefix(function, "TestWorlds_"):
				tests = append(tests, worldsOf(t)...)
			default:
				tests = append(tests, t)
			}
		}
	}
	return tests, nil
}

// worldsOf returns one test for each of the first seeds of a family of generated worlds. Each runs
// as in make bench-worlds, and prints its outcome.
func worldsOf(family test) []test {
	var worlds []test
	for seed := range worldsPerFamily {
		w := family
		w.isWorld = true
		w.name = fmt.Sprint(family.name, " with seed ", seed)
		w.key = fmt.Sprint(family.key, " ", seed)
		w.arguments = append([]string{"-outcome=/dev/stdout", "-worlds=2", fmt.Sprint("-seed=", seed)}, family.arguments...)
		w.env = overlay.ScheduleEnv(fmt.Sprint("0/", seed))
		worlds = append(worlds, w)
	}
	return worlds
}

// run returns what the test has printed, and an error if it has failed or exceeded the limit.
func (t test) run(ctx context.Context, limit time.Duration, setting string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, t.program, t.arguments...)
	cmd.Dir = t.dir
	cmd.Env = append(append(os.Environ(), t.env...), "RAPID_SEED=1", "RAPID_NOFAILFILE=true", "RAPID_SHRINKTIME=0", setting)
	cmd.WaitDelay = time.Second
	return cmd.CombinedOutput()
}

// runUnchanged returns what the test prints with every condition on, and the numbers of the
// conditions that have decided something.
func (t test) runUnchanged(ctx context.Context) (printed []byte, decided []int, err error) {
	log, err := os.CreateTemp(filepath.Dir(t.program), "decided")
	if err != nil {
		return nil, nil, err
	}
	if err := log.Close(); err != nil {
		return nil, nil, err
	}

	printed, err = t.run(ctx, 10*time.Minute, "CONDITIONS_LOG="+log.Name())
	if err != nil {
		return nil, nil, fmt.Errorf("%s fails with every condition on: %w:\n%s", t.name, err, printed)
	}

	logged, err := os.ReadFile(log.Name())
	if err != nil {
		return nil, nil, err
	}
	for field := range bytes.FieldsSeq(logged) {
		number, err := strconv.Atoi(string(field))
		if err != nil {
			return nil, nil, err
		}
		decided = append(decided, number)
	}
	return printed, decided, nil
}

// differsWithout reports whether the test fails or hangs, or the world has another outcome, when
// the conditions are off.
func (t test) differsWithout(ctx context.Context, conditions []int, unchanged baseline, limit time.Duration) bool {
	printed, err := t.run(ctx, limit, "CONDITIONS_OFF="+strings.Trim(fmt.Sprint(conditions), "[]"))
	return err != nil || (t.isWorld && string(printed) != unchanged.Outcome)
}
