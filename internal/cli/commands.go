package cli

import (
	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/apply"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/ban"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/check"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/console"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/copyto"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/deletion"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/doctor"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/get"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/host"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/importlist"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/logs"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/pool"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/requests"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/status"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/token"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/top"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/usage"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/vendors"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/version"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
)

// addCommands adds every command of epx to root, in the groups of the help.
func addCommands(root *cobra.Command, f *factory.Factory) {
	addGroup(root, "Get started",
		run.New(f),
		check.New(f),
		host.NewServe(f),
	)
	addGroup(root, "Crawl",
		run.NewURL(f),
		run.NewForward(f),
		run.NewCA(f),
		copyto.New(f),
		ban.New(f),
		ban.NewUnban(f, run.ForgetInJobs),
	)
	addGroup(root, "Run the operator on this host",
		host.NewUp(f),
		host.NewDown(f),
		host.NewEnv(f),
	)
	addGroup(root, "Manage pools and proxies",
		newCreate(f),
		apply.NewEdit(f),
		pool.NewScale(f),
		pool.NewRotate(f),
		newDelete(f),
		apply.New(f),
		importlist.New(f),
	)
	addGroup(root, "Inspect",
		status.New(f),
		top.New(f),
		newGet(f),
		usage.New(f),
		requests.New(f),
		logs.New(f),
		doctor.New(f),
		console.New(f),
		version.New(f),
	)
}

func newCreate(f *factory.Factory) *cobra.Command {
	return cmdline.Parent("create", "Create a pool of proxies, a provider, a vendor, a site, a budget or a token",
		pool.NewCreate(f),
		provider.NewCreate(f),
		vendors.NewCreate(f),
		site.NewCreate(f),
		budget.NewCreate(f),
		token.NewCreate(f),
	)
}

func newGet(f *factory.Factory) *cobra.Command {
	return cmdline.Parent("get", "List proxies, pools, vendors, sites, budgets and more",
		get.NewProxies(f),
		get.NewPools(f),
		get.NewSources(f),
		get.NewProviders(f),
		get.NewLeases(f),
		get.NewCooldowns(f),
		run.NewGetRuns(f),
		get.NewVendors(f),
		vendors.NewGetPresets(f),
		site.NewGet(f),
		budget.NewGet(f),
		token.NewGet(f),
	)
}

func newDelete(f *factory.Factory) *cobra.Command {
	return cmdline.Parent("delete", "Delete pools, proxies, vendors, sites, budgets, tokens, jobs or an imported list",
		append(deletion.NewCommands(f), token.NewDelete(f), run.NewDeleteJob(f))...,
	)
}

func addGroup(root *cobra.Command, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
	for _, c := range commands {
		c.GroupID = title
		root.AddCommand(c)
	}
}
