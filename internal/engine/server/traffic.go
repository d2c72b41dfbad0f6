package server

// trafficRoutes shows what has passed through the proxies: usage, activity, recent requests and the
// state of each site.
type trafficRoutes struct {
	o       *Options
	lists   *listWriter
	reports *usageReports
	// summaries bounds the concurrent requests for the activity.
	summaries *slotLimiter
	// findings, presence and recent belong to the gatewayProtocol.
	findings *findingTable
	presence *gatewayPresence
	recent   *recentQueries
}
