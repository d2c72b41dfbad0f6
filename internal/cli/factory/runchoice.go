package factory

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/runrecord"
)

// withoutPID is the value of a bare --run. The help shows no value for a Boolean flag with this one.
const withoutPID = "true"

// runChoice is the value of --run.
type runChoice struct {
	given bool
	// pid is 0 for the only run.
	pid int
}

func (c *runChoice) Type() string { return "bool" }

func (c *runChoice) String() string { return "" }

func (c *runChoice) Set(value string) error {
	if value == withoutPID {
		*c = runChoice{given: true}
		return nil
	}

	pid, err := strconv.Atoi(value)
	if err != nil || pid <= 0 {
		return errors.New("it must be the process ID of an epx run")
	}
	*c = runChoice{given: true, pid: pid}
	return nil
}

// among returns the chosen run. Its errors list the runs.
func (c *runChoice) among(runs []runrecord.Run) (runrecord.Run, error) {
	matches := slices.DeleteFunc(slices.Clone(runs), func(r runrecord.Run) bool {
		return c.pid != 0 && r.PID != c.pid
	})

	var none runrecord.Run
	switch {
	case len(runs) == 0:
		return none, exit.Unreachablef("you have no running epx run with --proxies, --proxy or -f; " +
			"for a run through epx serve, epx up or a cluster, leave out --run")
	case len(matches) == 0:
		return none, exit.Unreachablef("no run has the PID %d; these are running:\n%s", c.pid, runTable(runs))
	case len(matches) > 1 && c.pid == 0:
		return none, exit.Usagef("you have %d runs; choose one with --run=PID:\n%s", len(runs), runTable(runs))
	}

	// A run in another container can have the same PID.
	if i := slices.IndexFunc(matches, func(r runrecord.Run) bool { return r.Unusable == nil }); i >= 0 {
		return matches[i], nil
	}
	return none, exit.Unreachablef("the run %d cannot be reached, because %w", matches[0].PID, matches[0].Unusable)
}

func listRuns() ([]runrecord.Run, error) {
	dir, err := runrecord.DefaultDir()
	if err != nil {
		return nil, err
	}
	return dir.List()
}

// runTable lists runs, without a final newline.
func runTable(runs []runrecord.Run) string {
	var table strings.Builder
	output.Table(&table, "PID AGE COMMAND DIRECTORY", runs, func(r runrecord.Run) []any {
		if r.Unusable != nil {
			return []any{r.PID, "", "", "(" + r.Unusable.Error() + ")"}
		}
		return []any{r.PID, duration.HumanDuration(time.Since(r.StartedAt)), r.Program, r.WorkDir}
	})
	return strings.TrimRight(table.String(), "\n")
}

// runHint says how to reach the runs. It is empty if none can be reached.
func runHint(runs []runrecord.Run) string {
	switch {
	case !slices.ContainsFunc(runs, func(r runrecord.Run) bool { return r.Unusable == nil }):
		return ""
	case len(runs) == 1:
		return fmt.Sprintf("To reach your epx run of %s, add --run.", output.Printable(runs[0].Program, ""))
	}
	return "To reach one of your runs, add --run=PID:\n" + runTable(runs)
}
