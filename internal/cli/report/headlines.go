package report

import (
	"context"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
)

// Headlines are the part of the status that is cheap enough for a live view.
type Headlines struct {
	Problems []string `json:"problems"`
	// Budgets says in one line what they have spent. It can be empty.
	Budgets string `json:"-"`
}

// ReadHeadlines describes the pools, the budgets and the blocked groups that need attention.
func ReadHeadlines(ctx context.Context, in *factory.Installation, c *factory.API) (Headlines, error) {
	groups, err := c.BlockedGroups(ctx)
	if err != nil {
		return Headlines{}, err
	}

	cluster, err := c.ClusterStatus(ctx)
	if err != nil {
		return Headlines{}, err
	}
	found, err := reportedObjects(cluster, in.Namespace())
	if err != nil {
		return Headlines{}, err
	}

	var pools v1alpha1.ProxyPoolList
	if c.Objects().List(ctx, &pools) == nil { // There may be no Kubernetes, or no permission to read pools.
		found.pools = pools.Items
	}
	problems := textsOf(poolProblems(found.pools, in.DisplayName))
	budgets := visibleBudgets(ctx, c)
	problems = append(problems, textsOf(budgetProblems(in, budgets...))...)
	problems = append(problems, InputProblems(in)...)
	problems = append(problems, textsOf(blockingProblems(in, blocking{BlockedGroups: groups}))...)
	return Headlines{Problems: problems, Budgets: budgetShares(in, budgets)}, nil
}
