package quality

import (
	"slices"
	"time"
)

const windowSize = 32

// window has the latest measurements of one kind.
type window struct {
	values [windowSize]float32
	added  int
}

func (w *window) add(value float64) {
	w.values[w.added%windowSize] = float32(value)
	w.added++
}

// quantile returns the quantile q of the measurements, or 0 if w is empty.
func (w *window) quantile(q float64) float64 {
	values := w.values
	return quantile(values[:min(w.added, windowSize)], q)
}

// largest returns the largest measurement, or 0 if w is empty.
func (w *window) largest() float64 { return float64(slices.Max(w.values[:])) }

// quantile sorts values in place and returns their quantile q, or 0 if there are no values.
func quantile(values []float32, q float64) float64 {
	if len(values) == 0 {
		return 0
	}
	slices.Sort(values)
	return float64(values[int(q*float64(len(values)-1))])
}

func seconds(n float64) time.Duration { return time.Duration(n * float64(time.Second)) }
