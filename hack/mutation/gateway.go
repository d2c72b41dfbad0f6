package main

// gatewayMutants break the gateway's rules, on its side and on the ledger's.
func gatewayMutants() []mutant {
	const dir, pkg = "internal/dataplane/gateway/", "./internal/dataplane/gateway"
	return []mutant{
		{rule: "R38", what: "a capped proxy is picked without a lease", file: dir + "picker.go",
			from: "p.capped = s.Capped", to: "p.capped = false", pkg: pkg, test: "TestGateway_RotatesPlainRequestsOverEverySchemeAndCountsThem"},
		{rule: "R38", what: "a slot is reused while a connection is open", file: "internal/lease/leases.go",
			from: "|| !r.account.capped() ||", to: "|| r.account != nil ||", pkg: pkg, test: "TestCap_SlotIsReusedOnlyAfterItsConnectionsAreClosed"},
		{rule: "R38", what: "connections outlive their lease", file: dir + "hold.go",
			from: "&& !h.granted.After(g.o.Clock.Now()) {", to: "&& h.granted.IsZero() {", pkg: pkg, test: "TestCap_ConnectionsCloseWhenTheLeaseCannotBeExtended"},
		{rule: "R38", what: "the slot of an ended session is reused while a silent gateway may have connections", file: "internal/lease/leases.go",
			from: "earlier(r.expires, r.gatewayUntil)", to: "earlier(r.expires, now)", pkg: leases, test: "TestEndSession_FreesTheSlotOfADeadGatewayAsSoonAsItCannotBeInUse"},
		{rule: "R39", what: "a ban closes nothing", file: dir + "update.go",
			from: "recheck = recheck || c.Left > 0", to: "recheck = recheck && c.Left > 0", pkg: pkg, test: "TestBan_ClosesTunnelsOfTheExitToThatSiteOnly"},
		{rule: "R39", what: "a banned exit is picked", file: dir + "choose.go",
			from: "return exit.Suits()", to: "return !exit.Failed", pkg: pkg, test: "TestBan_ClosesTunnelsOfTheExitToThatSiteOnly"},
		{rule: "R40", what: "a drain ignores gateways that have not acknowledged it", file: "internal/lease/gateway.go",
			from: "case g.countedAt < withdrawnAt:", to: "case withdrawnAt == 0:", pkg: pkg, test: "TestDrain_WaitsForConnectionsButNotForIdleSessions"},
		{rule: "R41", what: "a password works for any principal", file: dir + "view.go",
			from: "if login == nil || login.Name != c.principal {", to: "if login == nil {", pkg: pkg, test: "TestGateway_BadInputGetsItsCode"},
		{rule: "R41", what: "a principal gets proxies that it may not see", file: dir + "picker.go",
			from: " && c.login.Matches(s) {", to: " {", pkg: pkg, test: "TestGateway_NarrowedOrRevokedTokenLosesItsConnections"},
		{rule: "R49", what: "sites are not verified", file: dir + "inspect.go",
			from: "RootCAs: g.o.SiteRoots,", to: "InsecureSkipVerify: true,", pkg: pkg, test: "TestInspect_ASiteThatCannotBeVerifiedGetsNoRequestAndBlamesNoExit"},
		{rule: "R49", what: "sessions share connections", file: dir + "inspect.go",
			from: "t.client.session, ", to: "", pkg: pkg, test: "TestInspect_SharesNoConnectionBetweenPrincipalsOrSessions"},
		{rule: "R50", what: "a blocked POST is repeated", file: dir + "response.go",
			from: "resp.Repeatable && !p.lastResort", to: "!p.lastResort", pkg: pkg, test: "TestBlocks_RequestsThatMayNotBeRepeatedReachTheSiteOnce"},
		{rule: "R51", what: "a normal control does not clear the exit", file: dir + "inquiry.go",
			from: "return blocks.ControlNormal", to: "return blocks.ControlBlocked", pkg: pkg, test: "TestBlocks_AForbiddenURLBansNothingAndTheClientGetsTheSitesResponse"},
		{rule: "R51", what: "an exit that never worked is banned", file: "internal/blocks/site.go",
			from: "case worked:", to: "case worked || !worked:", pkg: "./internal/blocks", test: "TestSimulation_ALastingBlockOfEveryAddressBuysOneExitPerTrial"},
		{rule: "R52", what: "a Site's maxTier is ignored", file: dir + "tiers.go",
			from: "spec == nil || !spec.BarredTiers.Has(p.tier)", to: "spec == nil || p.tier > 0", pkg: pkg, test: "TestTiers_MaxTierKeepsASiteFromTheVendor"},
		{rule: "R52", what: "robots.txt counts against the lower tier", file: dir + "response.go",
			from: "|| !blocks.IsRobots(p.to.Path)", to: "|| succeeded", pkg: pkg, test: "TestTiers_AForbiddenRobotsFileSendsNoPageToTheVendor"},
		{rule: "R53", what: "open connections outlast the Budget", file: dir + "budgets.go",
			from: "!t.cut && t.overBudget(now)", to: "t.cut && t.overBudget(now)", pkg: pkg, test: "TestBudget_OnceSpentItClosesConnectionsAndNamesItselfUntilItIsRaised"},
		{rule: "R53", what: "each gateway reserves all that is left", file: "internal/budget/account.go",
			from: "min(left/parts, unreserved)", to: "max(left, unreserved/parts)", pkg: "./internal/budget", test: "TestABudgetIsExceededByAtMostTwoSecondsOfTrafficAndIsUsedUp"},
	}
}
