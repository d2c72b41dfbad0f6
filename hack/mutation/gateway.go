package main

// gatewayMutants break the gateway's rules, on its side and on the ledger's.
func gatewayMutants() []mutant {
	const dir, pkg = "internal/dataplane/gateway/", "./internal/dataplane/gateway"
	return []mutant{
		{rule: "R38", what: "a capped proxy is picked without a lease", file: dir + "picker.go",
			from: "s.Available && !s.Capped &&", to: "s.Available &&", pkg: pkg, test: "TestGateway_RotatesPlainRequestsOverEverySchemeAndCountsThem"},
		{rule: "R38", what: "a slot is reused while a connection is open", file: "internal/lease/gateway.go",
			from: "s == nil || s.proxy.Cap == 0 {", to: "s == nil || s.proxy.Cap >= 0 {", pkg: pkg, test: "TestCap_SlotIsReusedOnlyAfterItsConnectionsAreClosed"},
		{rule: "R38", what: "connections outlive their lease", file: dir + "hold.go",
			from: "if !h.granted.After(time.Now()) {", to: "if h.granted.IsZero() {", pkg: pkg, test: "TestCap_ConnectionsCloseWhenTheLeaseCannotBeExtended"},
		{rule: "R39", what: "a ban closes nothing", file: dir + "view.go",
			from: "recheck = recheck || c.Banned", to: "recheck = recheck && c.Banned", pkg: pkg, test: "TestBan_ClosesTunnelsOfTheExitToThatSiteOnly"},
		{rule: "R39", what: "a banned exit is picked", file: dir + "choose.go",
			from: "return !cooling && !slices.Contains(f.tried, p.spec.Name)", to: "return cooling || !slices.Contains(f.tried, p.spec.Name)", pkg: pkg, test: "TestBan_ClosesTunnelsOfTheExitToThatSiteOnly"},
		{rule: "R40", what: "a drain ignores gateways that have not acknowledged it", file: "internal/lease/gateway.go",
			from: "case g.countedAt < a.withdrawnAt:", to: "case a.withdrawnAt == 0:", pkg: pkg, test: "TestDrain_WaitsForConnectionsButNotForIdleSessions"},
		{rule: "R41", what: "a password works for any principal", file: dir + "gateway.go",
			from: "case login == nil || login.Name != f.principal:", to: "case login == nil:", pkg: pkg, test: "TestGateway_BadInputGetsItsCode"},
		{rule: "R41", what: "a principal gets proxies that it may not see", file: dir + "picker.go",
			from: " && c.login.Matches(s) {", to: " {", pkg: pkg, test: "TestGateway_NarrowedOrRevokedTokenLosesItsConnections"},
	}
}
