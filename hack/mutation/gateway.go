package main

// gatewayMutants break the gateway's rules, on its side and on the ledger's.
func gatewayMutants() []mutant {
	const dir, pkg = "internal/dataplane/gateway/", "./internal/dataplane/gateway"
	return []mutant{
		{rule: "R38", what: "a capped proxy is picked without a lease", file: dir + "exits/picker.go",
			from: "p.capped = s.Capped", to: "p.capped = false", pkg: pkg, test: "TestGateway_RotatesPlainRequestsOverEverySchemeAndCountsThem"},
		{rule: "R38", what: "a slot is reused while a connection is open", file: "internal/lease/leases.go",
			from: "|| !r.account.capped() ||", to: "|| r.account != nil ||", pkg: pkg, test: "TestCap_SlotIsReusedOnlyAfterItsConnectionsAreClosed"},
		{rule: "R38", what: "connections outlive their lease", file: dir + "exits/manager.go",
			from: "&& !l.granted.After(m.o.Clock.Now()) {", to: "&& l.granted.IsZero() {", pkg: pkg, test: "TestCap_ConnectionsCloseWhenTheLeaseCannotBeExtended"},
		{rule: "R38", what: "the slot of an ended session is reused while a silent gateway may have connections", file: "internal/lease/leases.go",
			from: "earlier(r.expires, r.gatewayUntil)", to: "earlier(r.expires, now)", pkg: leases, test: "TestEndSession_FreesTheSlotOfADeadGatewayAsSoonAsItCannotBeInUse"},
		{rule: "R39", what: "a ban closes nothing", file: dir + "exits/update.go",
			from: "changes.inUse || cooling ||", to: "changes.inUse && cooling ||", pkg: pkg, test: "TestBan_ClosesTunnelsOfTheExitToThatSiteOnly"},
		{rule: "R39", what: "a banned exit is picked", file: dir + "exits/choose.go",
			from: "return state.Suits()", to: "return !state.Failed", pkg: pkg, test: "TestBan_ClosesTunnelsOfTheExitToThatSiteOnly"},
		{rule: "R40", what: "a drain ignores gateways that have not acknowledged it", file: "internal/lease/gateway.go",
			from: "case g.countedAt < withdrawnAt:", to: "case withdrawnAt == 0:", pkg: pkg, test: "TestDrain_WaitsForConnectionsButNotForIdleSessions"},
		{rule: "R41", what: "a password works for any principal", file: dir + "exits/view.go",
			from: "if login == nil || login.Name != c.Principal {", to: "if login == nil {", pkg: pkg, test: "TestGateway_BadInputGetsItsCode"},
		{rule: "R41", what: "a principal gets proxies that it may not see", file: dir + "exits/class.go",
			from: " && c.login.Matches(&p.spec.Proxy)", to: "", pkg: pkg, test: "TestGateway_NarrowedOrRevokedTokenLosesItsConnections"},
		{rule: "R49", what: "sites are not verified", file: dir + "transport/connect.go",
			from: "RootCAs: t.o.SiteRoots,", to: "InsecureSkipVerify: true,", pkg: pkg, test: "TestInspect_ASiteThatCannotBeVerifiedGetsNoRequestAndBlamesNoExit"},
		{rule: "R49", what: "sessions share connections", file: dir + "exits/try.go",
			from: ", Session: t.client.Session", to: "", pkg: pkg, test: "TestInspect_SharesNoConnectionBetweenPrincipalsOrSessions"},
		{rule: "R50", what: "a blocked POST is repeated", file: dir + "retry/state.go",
			from: "s.Repeat == Always && !informed", to: "!informed", pkg: pkg, test: "TestBlocks_RequestsThatMayNotBeRepeatedReachTheSiteOnce"},
		{rule: "R51", what: "a normal control does not clear the exit", file: dir + "exits/check.go",
			from: "return blocks.ControlNormal", to: "return blocks.ControlBlocked", pkg: pkg, test: "TestBlocks_AForbiddenURLBansNothingAndTheClientGetsTheSitesResponse"},
		{rule: "R51", what: "an exit that never worked is banned", file: "internal/blocks/site.go",
			from: "case worked:", to: "case worked || !worked:", pkg: "./internal/blocks", test: "TestSimulation_ALastingBlockOfEveryAddressBuysOneExitPerTrial"},
		{rule: "R52", what: "a Site's maxTier is ignored", file: dir + "exits/view.go",
			from: "spec == nil || !spec.BarredTiers.Has(tier)", to: "spec == nil || tier > 0", pkg: pkg, test: "TestTiers_MaxTierKeepsASiteFromTheVendor"},
		{rule: "R52", what: "robots.txt counts against the lower tier", file: dir + "exits/responses.go",
			from: "&& blocks.IsRobots(page.Path)", to: "&& s.Grade < site.Served", pkg: pkg, test: "TestTiers_AForbiddenRobotsFileSendsNoPageToTheVendor"},
		{rule: "R53", what: "open connections outlast the Budget", file: dir + "exits/metering.go",
			from: "if t.overBudget(now) {", to: "if t.WasCut() && t.overBudget(now) {", pkg: pkg, test: "TestBudget_OnceSpentItClosesConnectionsAndNamesItselfUntilItIsRaised"},
		{rule: "R53", what: "each gateway reserves all that is left", file: "internal/budget/account.go",
			from: "min(left/parts, unreserved)", to: "max(left, unreserved/parts)", pkg: "./internal/budget", test: "TestABudgetIsExceededByAtMostTwoSecondsOfTrafficAndIsUsedUp"},
	}
}
