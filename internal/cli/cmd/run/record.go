package run

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/embedded"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/runrecord"
)

// publishRecord lets the user's other commands reach this run until it is withdrawn, and tells a
// user at a terminal how. token opens the API of instance. The run also works without a record.
func (o *Options) publishRecord(instance *embedded.Instance, token string) (record *runrecord.Publication) {
	workDir, _ := os.Getwd() // It only helps to tell runs apart.
	dir, err := runrecord.DefaultDir()
	if err == nil {
		record, err = dir.Publish(runrecord.Record{
			API:       instance.API,
			Token:     token,
			Namespace: cmp.Or(instance.Namespace(), metav1.NamespaceDefault),
			Program:   filepath.Base(o.command[0]),
			WorkDir:   workDir,
			StartedAt: time.Now(),
		})
	}

	note := fmt.Sprintf("to watch this run, use %s console --run=%d or %[1]s top --run=%[2]d in another terminal",
		output.ShellQuote(o.Program.Name), os.Getpid())
	if err != nil {
		note = "epx top and epx console cannot reach this run: " + err.Error()
	}

	if !o.quiet && output.IsTerminal(o.Notes) {
		fmt.Fprintln(o.Notes, "epx:", output.Printable(note, ""))
	}
	return record
}
