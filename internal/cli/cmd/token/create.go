// Package token implements epx create token, epx get tokens and epx delete token.
package token

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/principals"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/hostlist"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/tokenlist"
)

// CreateOptions are the inputs of epx create token.
type CreateOptions struct {
	*factory.Factory
	name             string
	allow, deny      []string
	selector         cmdline.Attributes
	observer, dryRun bool
	leases           bool
	// leasesGiven says that --leases also applies to a token that exists.
	leasesGiven bool
}

// NewCreate returns the command epx create token.
func NewCreate(f *factory.Factory) *cobra.Command {
	o := &CreateOptions{Factory: f}
	cmd := &cobra.Command{
		Use:   "token NAME",
		Short: "Create a principal of epx up or epx serve, and limit what it may reach",
		Long: `Create a principal of this host, and print its API token. epx run, url, forward
and env need only --as NAME. Repeating the command
replaces the limits within two seconds, and keeps the token.

A new token can use only the gateway, so it learns no proxy's password. One that
exists keeps or lacks its leases until you pass --leases or --leases=false.

A principal with --allow-host or --deny-host cannot have leases, and reaches an
IP address only if --allow-host names it. --namespace limits it to the proxies of
one namespace.`,
		Example: `  epx create token agent --allow-host shop.example --deny-host ads.shop.example
  epx run --as agent -- python agent.py`,
		Args: cmdline.OneName, ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.name = args[0]
			o.leasesGiven = cmd.Flags().Changed("leases")
			return runCreate(cmd.Context(), o)
		},
	}

	flags := cmd.Flags()
	flags.StringArrayVar(&o.allow, "allow-host", nil, "allow only this `HOST` and its subdomains; can be repeated")
	flags.StringArrayVar(&o.deny, "deny-host", nil,
		"deny this `HOST` and its subdomains, even if they are allowed; can be repeated")
	flags.Var(&o.selector, "attr", "allow only proxies with this attribute; can be repeated")
	flags.BoolVar(&o.observer, "observer", false, "also show it the usage and the requests of other principals")
	flags.BoolVar(&o.leases, "leases", false, "also let it lease proxies, which gives it their passwords")
	flags.BoolVar(&o.dryRun, "dry-run", false, "only print the entry for a cluster's token file")
	return cmd
}

func runCreate(ctx context.Context, o *CreateOptions) error {
	principal, err := o.principal(o.name, o.Namespace())
	if err != nil {
		return err
	}

	entry := tokenlist.Entry{Principal: principal, Token: rand.Text()}
	file, err := tokenlist.Format([]tokenlist.Entry{entry})
	switch {
	case err != nil:
		return exit.Usagef("%w", err)
	case o.dryRun:
		return o.Print(map[string]any{"tokens": []tokenlist.Entry{entry}}, func() { fmt.Fprintf(o.Out, "%s", file) })
	}
	return o.createToken(ctx, entry)
}

func (o *CreateOptions) principal(name, namespace string) (p tokenlist.Principal, err error) {
	if !principals.ValidName(name) {
		return p, principals.ErrName
	}

	p = tokenlist.Principal{Name: name, Selector: o.selector, Observer: o.observer}
	if namespace != "" {
		p.Namespaces = []string{namespace}
	}
	if len(o.allow)+len(o.deny) == 0 {
		p.GatewayOnly = !o.leases
		return p, nil
	}
	if o.leases {
		return p, exit.Usagef("--leases cannot be combined with --allow-host or --deny-host, " +
			"because only the gateway can enforce them")
	}

	allow, err := hostsOfFlag("--allow-host", o.allow)
	if err != nil {
		return p, err
	}

	deny, err := hostsOfFlag("--deny-host", o.deny)
	if err != nil {
		return p, err
	}
	if p.Hosts, err = hostlist.New(allow, deny); err != nil {
		return p, exit.Usagef("%w", err)
	}
	return p, nil
}

// hostsOfFlag also takes several hosts in one value. An empty value is an error, because it may be
// an unset shell variable.
func hostsOfFlag(flag string, values []string) (hosts []string, _ error) {
	for _, value := range values {
		for entry := range strings.SplitSeq(value, ",") {
			host, err := hostlist.ParseEntry(strings.TrimSpace(entry))
			if err != nil {
				return nil, exit.Usagef("%s %w", flag, err)
			}
			hosts = append(hosts, host)
		}
	}
	return hosts, nil
}

func (o *CreateOptions) createToken(ctx context.Context, entry tokenlist.Entry) error {
	stored, err := principals.Open(o.Installation)
	if err != nil {
		return err
	}

	if _, named := entry.Selector[policy.Country]; named && stored.HasObservedCountry(ctx, o.Namespace()) {
		output.Warn(o.Notes, "a token matches only stated countries, and not those that probes observe; "+
			"state the country in the list, or give --attr to epx run instead")
	}

	existed := false
	err = stored.ChangeTokens(ctx, func(entries []tokenlist.Entry) ([]tokenlist.Entry, error) {
		i := slices.IndexFunc(entries, principals.HasName(entry.Name))
		if existed = i >= 0; !existed {
			return append(entries, entry), nil
		}

		if !o.leasesGiven {
			entry.GatewayOnly = entries[i].GatewayOnly
		}
		return entries, replaceLimits(entries, entry.Principal)
	})
	if err != nil {
		return err
	}

	w := o.Out
	if existed {
		fmt.Fprintf(o.Notes, "Kept the token of %s, and replaced its limits. They apply within two seconds.\n",
			entry.Name)
		return o.Print(entry.Principal, func() {
			output.Table(w, tokenColumns, []tokenlist.Principal{entry.Principal}, tokenRow)
		})
	}

	// The token comes before the wait, which can fail.
	if err := o.Print(entry, func() { fmt.Fprintln(w, entry.Token) }); err != nil {
		return err
	}

	fmt.Fprintf(o.Notes,
		"Created the token %s. Use it with --as %[1]s, or on another machine as epx env --as %[1]s prints.\n",
		entry.Name)
	return stored.Await(ctx, entry.Token, true)
}

// replaceLimits does not let a forgotten flag lift a whole limit.
func replaceLimits(entries []tokenlist.Entry, p tokenlist.Principal) error {
	for i := range entries {
		if entries[i].Name != p.Name {
			continue
		}
		if flag := missingFlag(entries[i].Principal, p); flag != "" {
			return exit.Usagef("the token %s has a limit that this command would remove; pass %s, or delete the token first",
				p.Name, flag)
		}
		entries[i].Principal = p
	}
	return nil
}

func missingFlag(before, after tokenlist.Principal) string {
	var old, wanted hostlist.List
	if before.Hosts != nil {
		old = *before.Hosts
	}
	if after.Hosts != nil {
		wanted = *after.Hosts
	}

	switch {
	case len(old.Allow) > 0 && len(wanted.Allow) == 0:
		return "--allow-host"
	case len(old.Deny) > 0 && len(wanted.Deny) == 0:
		return "--deny-host"
	case len(before.Selector) > 0 && len(after.Selector) == 0:
		return "--attr"
	case len(before.Namespaces) > 0 && len(after.Namespaces) == 0:
		return "--namespace"
	}
	return ""
}
