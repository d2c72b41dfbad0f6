package pushback_test

import (
	"math/rand/v2"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/runs"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/sitememory"
)

// setup has the parameters of a crawl that a case can change.
type setup struct {
	model  model
	random *rand.Rand
	// seed fixes the random choices of the operator and the gateways.
	seed int
	// Each client has one request at a time. crawlTime, unless it is 0, is when they stop taking
	// further pages.
	pages, clients int
	crawlTime      time.Duration
	// nextRequest, unless it is nil, returns the time of the crawl at which a client asks again.
	// last is when it began its previous request.
	nextRequest func(client int, last time.Duration) time.Duration
	// punishes is audit.Terms.Punishes.
	punishes bool
	// statesQuota is audit.Terms.StatesQuota.
	statesQuota bool
	// timeout, unless it is 0, is how long a client waits for a whole page. It then leaves, and
	// sends its next request at once.
	timeout time.Duration
	// retries is how often a client repeats a request after a timeout, a broken body, 429 or a
	// server error.
	retries int
	// Until requeuesUntil pages have been delivered, a page whose last try has timed out goes to
	// the end of the queue.
	requeuesUntil int
	// hopeless has the pages of hosts that serve nobody. Neither the clients nor the retry loop
	// queue them again.
	hopeless map[int]bool
	// url, unless it is nil, says where a page is. The path must end in the number of the page.
	url func(page int) (host, path string)
	// site, unless it is nil, is a Site in the namespace "ns".
	site *site.Spec
	// roundTrip is the round-trip time to the site, and pageTime is how long the site takes for a
	// page. newExit is how long the pool takes to replace a member.
	roundTrip, pageTime, newExit time.Duration
	// jitter is the fraction by which pageTime varies.
	jitter float64
	// members is the size of the pool. With listed, the members are an imported list instead, whose
	// entries are never replaced.
	members, gateways int
	listed            bool
	// balancing says which gateway gets a request.
	balancing balancing
	// flaky is nil for exits without faults. Otherwise its round trips replace roundTrip.
	flaky *flakyExits
	// https sends the requests through tunnels with TLS. Through flaky exits, those can be opened
	// ahead.
	https bool
	// outage, unless it is nil, makes all proxies fail for a time.
	outage *proxyOutage
	// vendor adds a rotating proxy in the tier above the pool.
	vendor bool
	// parameters are added to the user name. With sessions, each client has its own session.
	parameters string
	sessions   bool
	// sessionPerHost and sessionPerPage give each host or each page its own session instead.
	sessionPerHost, sessionPerPage bool
	cookies                        bool
	// Unless they are 0, cookieEvery gives every nth page a cookie, and otherHostEvery puts every
	// nth page on a second host.
	cookieEvery, otherHostEvery int
	// afterwards is how long the test waits after the crawl before it reads the findings.
	afterwards time.Duration
	// watched makes a simulated user read the advice during the crawl.
	watched bool
	// manyHosts puts each page on a host of its own.
	manyHosts bool
	// unaudited turns the auditor off. A test of memory needs that, because the auditor keeps every
	// request.
	unaudited bool
	// posts asks for each page with a POST to one URL, and repeatable lists that in a Site.
	posts, repeatable bool
	// headFirst makes the client a link checker, which sends a HEAD before each GET.
	headFirst bool
	// robots, unless it is empty, is a robots.txt that a Site obeys. The requests for it go to
	// robotsModel, which can reject them, and not to model.
	robots      string
	robotsModel model
	// personalize, unless it is nil, changes a request of the client with that number.
	personalize func(client int, req *message.Request)
	// delay, unless it is nil, returns what the site takes for a page in addition to pageTime.
	delay func(v *visit) time.Duration
	// principals is the number of principals, whose tokens are given to the clients round-robin. 0
	// means one.
	principals int
	// pageFields, unless it is nil, returns further header fields of a page.
	pageFields func(v *visit) []message.Field
	// newLeaderAfter, unless it is 0, is when a new operator that has learned nothing takes over
	// the pacing.
	newLeaderAfter time.Duration
	// perGB is the price of the traffic.
	perGB money.Amount
	// isFree, unless it is nil, reports whether a member is exempt from perGB.
	isFree func(member string) bool
	// perRequest is the price of each request through the vendor.
	perRequest money.Amount
	// unblocker, unless it is nil, gives that vendor its rules, its own errors and a bill.
	unblocker *unblocker
	// memory, unless it is nil, is what the operator remembers of earlier crawls.
	memory *sitememory.Memory
	// remembersHold is audit.Terms.RemembersHold.
	remembersHold bool
	// run, unless it is nil, follows every request.
	run *runs.Run
	// trace is nil unless the crawl is traced.
	trace *trace
	// decided is nil unless the decisions of the gateways are counted.
	decided *decisionLog
}

// seedOf returns the seed of the operator, which is part 0, or of a gateway. The seeds are far
// apart, so that the parts draw different IDs of a vendor.
func (s *setup) seedOf(part int) uint64 { return rand.NewPCG(uint64(s.seed), uint64(part)).Uint64() }

// between returns a whole number from low to high.
func (s *setup) between(low, high int) int { return low + s.random.IntN(high-low+1) }

// newSetup returns the default crawl. Odd seeds get a distant site and slow new exits.
func newSetup(seed int) *setup {
	s := &setup{
		seed: seed, random: rand.New(rand.NewPCG(uint64(seed), 1)), pages: 200, clients: 8, members: 4, gateways: 1,
		roundTrip: 4 * time.Millisecond, pageTime: 40 * time.Millisecond, newExit: time.Second,
	}
	if seed%2 == 1 {
		s.roundTrip = time.Duration(s.between(30, 300)) * time.Millisecond
		s.newExit = 90 * time.Second
	}
	return s
}
