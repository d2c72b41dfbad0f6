package provider

import (
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	changes "github.com/egress-proxies/egress-proxies-operator/internal/input/change"
)

// result is the output with -o json.
type result struct {
	Name string `json:"name"`
	Type string `json:"type"`
	File string `json:"file"`
	// Result is created, updated or unchanged.
	Result string `json:"result"`
	// Check is the Ready condition of the ProviderHealth, and absent if epx up is not running.
	Check *metav1.Condition `json:"check,omitempty"`
}

// report says what was saved and what to type next. A failed check is an error.
func (r *creation) report(c change, changed bool, check *metav1.Condition) error {
	res := result{Name: r.name, Type: c.entry.Text("type"), File: r.host.Providers(), Result: "created", Check: check}
	headline := "Added the provider %s to %s.\n"
	switch {
	case !changed:
		res.Result, headline = "unchanged", "The provider %s in %s is up to date.\n"
	case c.old != nil:
		res.Result, headline = "updated", "Updated the provider %s in %s.\n"
		for _, setting := range changes.Settings(c.old, c.entry) {
			r.note("provider %s: %s", r.name, setting)
		}
	}

	self := r.Installation.Self()
	failed := check != nil && check.Status != metav1.ConditionTrue
	err := r.Print(res, func() {
		fmt.Fprintf(r.Out, headline, r.name, output.Printable(res.File, ""))
		if failed {
			return
		}

		start := "  " + self + " up --detach\n"
		if check != nil {
			start = ""
			fmt.Fprintf(r.Out, "The operator uses it, and its check passed: %s.\n", output.Printable(check.Message, ""))
		}

		fmt.Fprintf(r.Out, "\nNext, run:\n%s  %s doctor --provider %s\n", start, self, r.name)
		if c.old == nil {
			fmt.Fprintf(r.Out, "  %s create pool %s --provider %[2]s %s\n",
				self, r.name, output.Printable(c.placement(), ""))
		}
	})
	if err == nil && failed {
		return fmt.Errorf("the operator uses the provider, but its check failed: %s\nRun %s doctor --provider %s.",
			check.Message, self, r.name)
	}
	return err
}
