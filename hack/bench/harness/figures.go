package harness

import (
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"time"
)

// Figures are measured values by name, one for each run.
type Figures map[string][]float64

// Add records the value of one run.
func (f Figures) Add(name string, value float64) { f[name] = append(f[name], value) }

// Median returns the median of the runs, or NaN if there were none.
func (f Figures) Median(name string) float64 {
	if len(f[name]) == 0 {
		return math.NaN()
	}
	return slices.Sorted(slices.Values(f[name]))[len(f[name])/2]
}

// P99 returns the 99th percentile of latencies, which must not be empty.
func P99(latencies []time.Duration) time.Duration {
	return slices.Sorted(slices.Values(latencies))[len(latencies)*99/100]
}

// Figure describes a result and its bounds. A bound is a value that unchanged code meets in every
// run. A bound on time lies at least a tenth above the usual value, because the cores of a shared
// machine vary by that much.
type Figure struct {
	name, what  string
	least, most float64
}

// Unbounded describes a figure that is only printed.
func Unbounded(name, what string) Figure { return Figure{name, what, math.Inf(-1), math.Inf(1)} }

// AtMost describes a figure with an upper bound.
func AtMost(name string, most float64, what string) Figure {
	return Figure{name, fmt.Sprintf("%s, at most %g", what, most), math.Inf(-1), most}
}

// AtLeast describes a figure with a lower bound.
func AtLeast(name string, least float64, what string) Figure {
	return Figure{name, fmt.Sprintf("%s, at least %g", what, least), least, math.Inf(1)}
}

// WithGoal adds the value that the product should reach one day. The goal is printed beside the
// bound, and missing it is not an error.
func (f Figure) WithGoal(goal float64) Figure {
	f.what = fmt.Sprintf("%s, goal %g", f.what, goal)
	return f
}

// Report is Figures.Report for a figure that is measured once.
func (f Figure) Report(value float64) error { return Figures{f.name: {value}}.Report(f) }

// Print prints one figure.
func Print(name string, value float64) { fmt.Printf("bench %s %.4g\n", name, value) }

// Report prints `bench <name> <median>` for each figure, and its meaning and runs on standard
// error. It returns an error for each figure that was not measured or misses its bound.
func (f Figures) Report(figures ...Figure) (missed error) {
	for _, figure := range figures {
		value := f.Median(figure.name)
		fmt.Fprintf(os.Stderr, "# %s: %s (runs: %.4g)\n", figure.name, figure.what, f[figure.name])
		Print(figure.name, value)
		if math.IsNaN(value) {
			missed = errors.Join(missed, fmt.Errorf("%s was not measured", figure.name))
		} else if value < figure.least || value > figure.most {
			missed = errors.Join(missed, fmt.Errorf("%s is %.4g and misses its bound: %s", figure.name, value, figure.what))
		}
	}
	return missed
}
