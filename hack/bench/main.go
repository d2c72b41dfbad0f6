// Command bench runs the benchmarks and prints `bench <name> <value>` for each figure. It exits
// with 1 when a benchmark fails or misses its bound. It runs the programs leases, probes, usage,
// firstpage and check beside this file, and then the tests that call timing.AtMost. Given packages
// as arguments, it runs their Go benchmarks instead and prints the median of five runs.
package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

const runs = "5"

// line matches a result of go test -bench: the name, the iterations, and then pairs of value and unit.
var line = regexp.MustCompile(`^Benchmark(\S+?)(?:-\d+)?\s+\d+\s+(.+)$`)

func main() { harness.Main(run) }

func run(context.Context) error {
	if packages := os.Args[1:]; len(packages) > 0 {
		return measure(packages...)
	}

	// A missed bound does not hide the figures that come after it.
	var errs []error
	for _, whole := range []string{"leases", "probes", "usage", "firstpage", "check"} {
		cmd := exec.Command("go", "run", "./hack/bench/"+whole)
		cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
		if err := cmd.Run(); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", whole, err))
		}
	}
	return errors.Join(append(errs, promises())...)
}

// measure runs the Go benchmarks that args select, and prints their medians. args are passed to go
// test.
func measure(args ...string) error {
	args = append([]string{"test", "-run", "^$", "-bench", ".", "-benchmem", "-benchtime", "200ms", "-count", runs}, args...)
	cmd := exec.Command("go", args...)
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, os.Stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%w\n%s", err, &out)
	}

	values := harness.Figures{}
	var order []harness.Figure
	for s := bufio.NewScanner(&out); s.Scan(); {
		m := line.FindStringSubmatch(s.Text())
		if m == nil {
			continue
		}

		fields := strings.Fields(m[2])
		for i := 0; i+1 < len(fields); i += 2 {
			v, err := strconv.ParseFloat(fields[i], 64)
			if err != nil {
				continue
			}
			name := m[1] + "_" + strings.NewReplacer("/", "_per_", "-", "_").Replace(fields[i+1])
			if values[name] == nil {
				order = append(order, harness.Unbounded(name, fields[i+1]))
			}
			values.Add(name, v)
		}
	}

	if len(order) == 0 {
		return errors.New("no benchmark printed anything")
	}
	return values.Report(order...)
}
