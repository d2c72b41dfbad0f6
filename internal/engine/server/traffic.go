package server

// trafficRoutes shows what has passed through the proxies: usage, activity, recent requests and the
// state of each site.
type trafficRoutes struct {
	o       *Options
	lists   *listWriter
	reports *usageReports
	// summaries bounds the concurrent requests for /v1/activity and /v1/standings.
	summaries *slotLimiter
	// The fields findings, presence and recent are shared with the gatewayProtocol, which fills
	// them with what the gateways report.
	findings *findingTable
	presence *gatewayPresence
	recent   *recentQueries
}
