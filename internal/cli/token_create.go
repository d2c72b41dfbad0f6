package cli

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/egress-proxies/egress-proxies-operator/internal/hostlist"
	"github.com/egress-proxies/egress-proxies-operator/internal/tokenlist"
)

var errTokenName = usagef("the name of a token must be 1 to 63 lowercase letters, digits and hyphens, and must not be %s", tokenlist.DefaultPrincipal)

func isTokenName(name string) bool {
	return len(validation.IsDNS1123Label(name)) == 0 && name != tokenlist.DefaultPrincipal
}

// tokenFlags are the flags of create token.
type tokenFlags struct {
	allow, deny      []string
	selector         attributes
	observer, dryRun bool
}

func createTokenCommand(a *app) *cobra.Command {
	var o tokenFlags
	cmd := &cobra.Command{
		Use:   "token NAME",
		Short: "Create a principal of epx up or epx serve, and limit what it may reach",
		Long: `Create a principal of this host, and print its API token. epx run, url, forward
and env need only --as NAME. Repeating the command
replaces the limits within two seconds, and keeps the token.

A principal with --allow-host or --deny-host can use only the gateway, and reaches
an IP address only if --allow-host names it. --namespace limits it to the proxies
of one namespace.`,
		Example: `  epx create token agent --allow-host shop.example --deny-host ads.shop.example
  epx run --as agent -- python agent.py`,
		Args: cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			principal, err := o.principal(args[0], a.namespace)
			if err != nil {
				return err
			}
			entry := tokenlist.Entry{Principal: principal, Token: rand.Text()}
			file, err := tokenlist.Format([]tokenlist.Entry{entry})
			switch {
			case err != nil:
				return usagef("%w", err)
			case o.dryRun:
				return a.print(cmd.OutOrStdout(), map[string]any{"tokens": []tokenlist.Entry{entry}}, func() { fmt.Fprintf(cmd.OutOrStdout(), "%s", file) })
			}
			return createToken(a, cmd, entry)
		},
	}
	f := cmd.Flags()
	f.StringArrayVar(&o.allow, "allow-host", nil, "allow only this `HOST` and its subdomains; can be repeated")
	f.StringArrayVar(&o.deny, "deny-host", nil, "deny this `HOST` and its subdomains, even if they are allowed; can be repeated")
	f.Var(&o.selector, "attr", "allow only proxies with this attribute; can be repeated")
	f.BoolVar(&o.observer, "observer", false, "also show it the usage and the requests of other principals")
	f.BoolVar(&o.dryRun, "dry-run", false, "only print the entry for a cluster's token file")
	return cmd
}

func (o *tokenFlags) principal(name, namespace string) (p tokenlist.Principal, err error) {
	if !isTokenName(name) {
		return p, errTokenName
	}
	p = tokenlist.Principal{Name: name, Selector: o.selector, Observer: o.observer}
	if namespace != "" {
		p.Namespaces = []string{namespace}
	}
	if len(o.allow)+len(o.deny) == 0 {
		return p, nil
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
		return p, usagef("%w", err)
	}
	return p, nil
}

// hostsOfFlag also takes several hosts in one value. An empty value is an error, because it may be an unset shell variable.
func hostsOfFlag(flag string, values []string) (hosts []string, _ error) {
	for _, value := range values {
		for entry := range strings.SplitSeq(value, ",") {
			host, err := hostlist.ParseEntry(strings.TrimSpace(entry))
			if err != nil {
				return nil, usagef("%s %w", flag, err)
			}
			hosts = append(hosts, host)
		}
	}
	return hosts, nil
}

func createToken(a *app, cmd *cobra.Command, entry tokenlist.Entry) error {
	stored, err := openPrincipals(a)
	if err != nil {
		return err
	}
	existed := false
	err = stored.ChangeTokens(cmd.Context(), func(entries []tokenlist.Entry) ([]tokenlist.Entry, error) {
		existed = slices.ContainsFunc(entries, hasName(entry.Name))
		if existed {
			return entries, replaceLimits(entries, entry.Principal)
		}
		return append(entries, entry), nil
	})
	if err != nil {
		return err
	}
	w := cmd.OutOrStdout()
	if existed {
		fmt.Fprintf(a.notes, "Kept the token of %s, and replaced its limits. They apply within two seconds.\n", entry.Name)
		return a.print(w, entry.Principal, func() { table(w, tokenColumns, []tokenlist.Principal{entry.Principal}, tokenRow) })
	}
	// The token comes before the wait, which can fail.
	if err := a.print(w, entry, func() { fmt.Fprintln(w, entry.Token) }); err != nil {
		return err
	}
	fmt.Fprintf(a.notes, "Created the token %s. Use it with --as %[1]s, or on another machine as epx env --as %[1]s prints.\n", entry.Name)
	return stored.await(cmd.Context(), entry.Token, true)
}

// replaceLimits does not let a forgotten flag lift a whole limit.
func replaceLimits(entries []tokenlist.Entry, p tokenlist.Principal) error {
	for i := range entries {
		if entries[i].Name != p.Name {
			continue
		}
		if flag := missingFlag(entries[i].Principal, p); flag != "" {
			return usagef("the token %s has a limit that this command would remove; pass %s, or delete the token first", p.Name, flag)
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
