package cloudcheck

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	resultOK        = "ok"
	resultWarning   = "warning"
	resultFailed    = "failed"
	resultUnchecked = "unchecked"
)

// Report is the result, and the form of -o json.
type Report struct {
	// Passed says that nothing failed. Some checks may not have been possible.
	Passed          bool      `json:"passed"`
	Interrupted     bool      `json:"interrupted,omitempty"`
	Type            string    `json:"type"`
	Date            string    `json:"date"`
	EpxVersion      string    `json:"epxVersion"`
	OperatorVersion string    `json:"operatorVersion"`
	Placements      []Checked `json:"placements"`
	// Steps are those of the trial.
	Steps []Step `json:"steps,omitempty"`
}

// Checked has the findings for one placement.
type Checked struct {
	Target
	Findings []client.Finding `json:"findings"`
}

// Step is a part of the trial.
type Step struct {
	client.Finding
	DurationMillis int64 `json:"durationMillis"`
}

func (r *Report) findings() (all []*client.Finding) {
	for _, p := range r.Placements {
		for i := range p.Findings {
			all = append(all, &p.Findings[i])
		}
	}

	for i := range r.Steps {
		all = append(all, &r.Steps[i].Finding)
	}
	return all
}

// passed takes a result that this version does not know for a failure.
func (r *Report) passed() bool {
	return !slices.ContainsFunc(r.findings(), func(f *client.Finding) bool {
		return f.Result != resultOK && f.Result != resultWarning && f.Result != resultUnchecked
	})
}

// Print writes the report as text.
func (r *Report) Print(w io.Writer) {
	for _, line := range []string{
		"Provider type " + r.Type + ", checked on " + r.Date, r.EpxVersion, r.OperatorVersion,
	} {
		fmt.Fprintln(w, printable(line, ""))
	}

	r.printChecks(w)
	if len(r.Steps) > 0 {
		fmt.Fprintln(w, "Trial with one VM")
		for _, s := range r.Steps {
			s.print(w)
		}
		fmt.Fprintln(w)
	}

	counts := map[string]int{}
	for _, f := range r.findings() {
		counts[f.Result]++
	}

	verdict := "Failed"
	if r.Passed {
		verdict = "Passed"
	} else if r.Interrupted {
		verdict = "Interrupted"
	}
	fmt.Fprintf(w, "%s: %d ok, %d failed, %d with a warning, %d not checked.\n",
		verdict, counts[resultOK], counts[resultFailed], counts[resultWarning], counts[resultUnchecked])
}

func (r *Report) printChecks(w io.Writer) {
	for _, p := range r.Placements {
		fmt.Fprintf(w, "\n%s\n", printable(cmp.Or(p.flags(), "Without a placement"), ""))
		for _, f := range p.Findings {
			printFinding(w, f, "")
		}
	}
	fmt.Fprintln(w)
}

func (s Step) print(w io.Writer) {
	took := (time.Duration(s.DurationMillis) * time.Millisecond).Round(100 * time.Millisecond)
	printFinding(w, s.Finding, fmt.Sprintf("%-7s ", took))
}

func printFinding(w io.Writer, f client.Finding, took string) {
	if f.Result == resultUnchecked {
		f.Result = "not checked"
	}
	fmt.Fprintln(w, printable(fmt.Sprintf("%-12s %-13s %s%s", f.Result, f.Check, took, f.Message), ""))
}

// flags returns the placement as the flags of epx.
func (t Target) flags() string {
	var words []string
	for _, flag := range [][2]string{
		{"--region", t.Region},
		{"--zone", t.Zone},
		{"--machine-type", t.MachineType},
		{"--image", t.Image},
	} {
		if flag[1] != "" {
			words = append(words, flag[0], flag[1])
		}
	}
	return strings.Join(words, " ")
}

// printable keeps a cloud's messages from controlling the terminal.
func printable(text, allowed string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) || strings.ContainsRune(allowed, r) {
			return r
		}
		return ' '
	}, text)
}
