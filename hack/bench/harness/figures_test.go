package harness

import (
	"math"
	"testing"
)

func TestReport_FailsOnAMissedBoundOrAMissingFigure(t *testing.T) {
	f := Figures{"a": {9, 2, 1}, "unreadable": {math.NaN()}}
	for figure, passes := range map[Figure]bool{
		AtMost("a", 2, ""): true, AtMost("a", 1.9, ""): false, AtLeast("a", 2, ""): true, AtLeast("a", 2.1, ""): false,
		Unbounded("a", ""): true, Unbounded("b", ""): false, AtMost("unreadable", 1, ""): false,
		AtMost("a", 2, "").WithGoal(1): true, AtMost("a", 1.9, "").WithGoal(1): false,
	} {
		if err := f.Report(figure); (err == nil) != passes {
			t.Errorf("%+v: got %v", figure, err)
		}
	}
}
