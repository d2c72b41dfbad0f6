package importer

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"strconv"
	"sync"
	"text/tabwriter"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
)

// printer writes results to standard output. format is "", "json" or "yaml".
type printer struct {
	w      io.Writer
	format string
}

func (o printer) encode(v any) error {
	if o.format == "yaml" {
		data, err := yaml.Marshal(v)
		if err == nil {
			_, err = o.w.Write(data)
		}
		return err
	}

	enc := json.NewEncoder(o.w)
	enc.SetIndent("", "  ")
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}

func (o printer) entries(entries []proxylist.Entry, showSecrets bool) error {
	if showSecrets {
		return o.encode(entries)
	}

	type redacted struct {
		proxylist.Entry
		// Password hides the field of Entry.
		Password string `json:"password,omitempty"`
	}

	out := make([]redacted, len(entries))
	for i, e := range entries {
		if e.Username != (credential{e.Username, e.Password}).public() {
			e.Username = "(hidden)"
		}
		e.Password = ""
		out[i].Entry = e
	}
	return o.encode(out)
}

// plan prints the result of a dry run for people.
func (o printer) plan(p *plan) error {
	table := tabwriter.NewWriter(o.w, 0, 0, 2, ' ', 0)
	row := func(action string, proxy *v1alpha1.Proxy) {
		t := targetOf(proxy)
		fmt.Fprintf(table, "%s\t%s\t%s://%s\n", action, proxy.Name, t.scheme,
			net.JoinHostPort(t.host, strconv.Itoa(int(t.port))))
	}

	if len(p.createProxies)+len(p.updateProxies)+len(p.deleteProxies) > 0 {
		fmt.Fprintln(table, "ACTION\tPROXY\tENDPOINT")
	}
	for _, proxy := range p.createProxies {
		row("create", proxy)
	}

	for _, u := range p.updateProxies {
		row("update", u.after)
	}
	for _, proxy := range p.deleteProxies {
		row("delete", proxy)
	}
	fmt.Fprint(table, "Dry run, nothing was changed. ", p.sentence())
	return table.Flush()
}

func (o printer) summary(p *plan) error {
	if o.format == "" {
		_, err := fmt.Fprint(o.w, p.sentence())
		return err
	}

	return o.encode(map[string]any{
		"source":    p.source,
		"namespace": p.namespace,
		"proxies": map[string]int{
			"created": len(p.createProxies), "updated": len(p.updateProxies), "unchanged": p.unchanged,
			"deleted": len(p.deleteProxies), "unlisted": p.unlisted,
		},
		"secrets": map[string]int{"created": len(p.createSecrets), "deleted": len(p.deleteSecrets)},
	})
}

func (p *plan) sentence() string {
	text := fmt.Sprintf("Source %s in namespace %s. Proxies: %d created, %d updated, %d unchanged, %d deleted. Secrets: %d created, %d deleted.\n",
		p.source, p.namespace, len(p.createProxies), len(p.updateProxies), p.unchanged,
		len(p.deleteProxies), len(p.createSecrets), len(p.deleteSecrets))
	if p.unlisted > 0 {
		text += fmt.Sprintf("Proxies of this source that are not in the list: %d. Add --prune to delete them.\n",
			p.unlisted)
	}
	return text
}

func (p *plan) refreshSentence() string {
	text := fmt.Sprintf("Refreshed the source %s. Proxies: %d added, %d updated, %d unchanged, %d dropped.",
		p.source, len(p.createProxies), len(p.updateProxies), p.unchanged, len(p.deleteProxies))
	if p.unlisted > 0 {
		text += fmt.Sprintf(" Not in the list: %d, which stay until they fail or have been missing three times.",
			p.unlisted)
	}
	return text
}

const progressInterval = 2 * time.Second

// progress prints a line now and then, so short work stays silent and a log stays readable. It is
// safe for concurrent use.
type progress struct {
	w     io.Writer
	title string
	// total is 0 if it is unknown.
	total int

	mu      sync.Mutex
	done    int
	printed time.Time
}

func newProgress(w io.Writer, title string, total int) *progress {
	return &progress{w: w, title: title, total: total, printed: time.Now()}
}

func (p *progress) step() {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.done++; time.Since(p.printed) < progressInterval {
		return
	}

	if p.printed = time.Now(); p.total == 0 {
		fmt.Fprintf(p.w, "%s: %d\n", p.title, p.done)
	} else {
		fmt.Fprintf(p.w, "%s: %d of %d\n", p.title, p.done, p.total)
	}
}
