// Package route leads a client to the gateway: the flags that select exits, the gateway's URL and
// CA, and the way to it from this host.
package route

import (
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// Selection holds the flags that select proxies.
type Selection struct {
	// Attributes include the pool once Selector has been called.
	Attributes cmdline.Attributes
	pool       string
}

// Register adds the flags to cmd.
func (s *Selection) Register(f *factory.Factory, cmd *cobra.Command) {
	cmd.Flags().Var(&s.Attributes, "attr", "use only proxies with this attribute; can be repeated")
	cmd.Flags().StringVar(&s.pool, "pool", "", "use only the proxies of the pool `NAME`")
	_ = cmd.RegisterFlagCompletionFunc("pool", f.CompleteNames(&v1alpha1.ProxyPoolList{}))
}

// Selector returns the attributes that a proxy must have.
func (s *Selection) Selector() (map[string]string, error) {
	if s.pool != "" {
		if err := s.Attributes.Set(v1alpha1.AttributePool + "=" + s.pool); err != nil {
			return nil, exit.Usagef("--pool: %w", err)
		}
	}
	return s.Attributes, nil
}

// Flags holds the flags that become the gateway's user name.
type Flags struct {
	Selection
	// As and Session are empty without their flags.
	As, Session string
	// Run is the ID of the run that this process is. It is empty unless that run has a summary from
	// a shared gateway.
	Run string

	wait                           *string // nil without --wait
	target, inheritedNamespace     string
	ttl                            time.Duration
	strict, inspect, mirror, cache bool
}

// Inspected reports whether the gateway is to read the responses.
func (r *Flags) Inspected() bool { return r.inspect || r.mirror || r.cache }

// Register adds the flags to cmd.
func (r *Flags) Register(f *factory.Factory, cmd *cobra.Command) {
	r.Selection.Register(f, cmd)
	flags := cmd.Flags()
	flags.BoolVar(&r.inspect, "inspect", false,
		"let the gateway read responses and retry blocked requests; the client must trust epx ca")
	flags.BoolVar(&r.mirror, "mirror", false,
		"like --inspect, but show sites the client's own TLS handshake and HTTP/2")
	flags.BoolVar(&r.cache, "cache", false,
		"like --inspect, and cache a browser's scripts, styles and fonts; works with --mirror")
	flags.StringVar(&r.As, "as", "", "be the principal `NAME` of epx create token, and not the administrator")
	flags.StringVar(&r.Session, "session", "", "keep one exit for this `ID`")
	flags.DurationVar(&r.ttl, "ttl", 0, "end the session after this long without use (default 10m)")
	flags.BoolVar(&r.strict, "strict", false, "fail instead of moving the session to another exit")
	flags.StringVar(&r.target, "target", "",
		"the `HOST` that the session is for (default: the first that it connects to)")
	flags.Func("wait", "`DURATION` to wait for an exit, up to 30s, or 5m with inspection (default 10s, or 170s with inspection)", func(text string) error {
		r.wait = &text
		return nil
	})
}

// parseWait returns the seconds of --wait. A plain number means seconds, as it does in the user name.
func parseWait(text string, inspected bool) (int64, error) {
	longest := 30 * time.Second
	if inspected {
		longest = 300 * time.Second
	}
	if _, err := strconv.Atoi(text); err == nil {
		text += "s"
	}

	wait, err := time.ParseDuration(text)
	if err != nil || wait < 0 || wait > longest || wait%time.Second != 0 {
		return 0, exit.Usagef("--wait must be whole seconds from 0s to 30s, or to 300s with --inspect or --mirror")
	}
	return int64(wait.Seconds()), nil
}

// Parameters checks the flags, and returns the parameters of the user name. The namespace can be empty.
func (r *Flags) Parameters(namespace string) ([]string, error) {
	_, err := r.Selector()
	if err != nil {
		return nil, err
	}

	var out []string
	if r.mirror {
		out = append(out, client.Mirror)
	} else if r.inspect {
		out = append(out, client.Inspect)
	}

	if r.cache {
		out = append(out, client.Cache)
	}
	add := func(given bool, key string, value any) {
		if given {
			out = append(out, fmt.Sprintf("%s=%v", key, value))
		}
	}
	out = append(out, r.selectorParameters(namespace)...)

	switch {
	case r.Session == "" && (r.ttl != 0 || r.strict || r.target != ""):
		return nil, exit.Usagef("--ttl, --strict and --target need --session")
	case r.Session != "" && !gatewayapi.ValidSession(r.Session):
		return nil, cmdline.ErrSessionID
	case r.ttl != 0 && r.ttl < time.Second:
		return nil, exit.Usagef("--ttl must be at least 1s")
	}

	if r.target, err = cmdline.CanonicalTarget(r.target); err != nil {
		return nil, err
	}

	add(r.Session != "", "session", r.Session)
	add(r.ttl != 0, "ttl", int64(r.ttl.Seconds()))
	add(r.strict, "strict", true)
	add(r.target != "", "target", r.target)
	if r.wait != nil {
		seconds, err := parseWait(*r.wait, r.Inspected())
		if err != nil {
			return nil, err
		}
		add(true, "wait", seconds)
	}
	return out, nil
}
