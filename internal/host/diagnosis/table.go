package diagnosis

import (
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// meaning is what the views make of one conclusion of the gateways. Only a gateway has its evidence,
// whose table is in blocks/internal/findings/confidence.go.
type meaning struct {
	conclusion gatewayapi.Conclusion
	words      phrase
	// ownLine keeps the words out of Site.Behaviour, because the views give them a line of their own.
	ownLine bool

	// action is what the summary of a crawl advises. It is empty if the words include the remedy.
	action string
	// remedy is set for a warning.
	remedy func(client.SiteFinding, Installation) Remedy

	gravity Gravity
	// subject is as in Alert, with {host} for the host. Only a Note has none.
	subject string
	// cause ranks the conclusions by how much of a crawl's trouble they explain, and 1 explains most.
	// The summary of a crawl names only one, and none whose rank is 0.
	cause int

	// hides has the statements that the conclusion explains or contradicts.
	hides statements
	// ends is a conclusion that no longer holds if it is older than this one.
	ends gatewayapi.Conclusion

	blocks blockCause
	signs  signs
}

// Gravity says how much a site needs its owner.
type Gravity uint8

const (
	// Note fails no check, and causes no notification.
	Note Gravity = iota
	// Serious needs attention, because some clients get no pages.
	Serious
	// Critical needs attention, because the whole crawl gets no pages, or wrong ones.
	Critical
)

// statements is a set of things that a view could say about a site.
type statements uint8

const (
	// allBlocks is everything that rests on the rules that recognize blocks, including the other conclusions.
	allBlocks statements = 1 << iota
	// groupsAsCause is a blocked list or pool as the cause in the summary of a crawl.
	groupsAsCause
	// guessedBan and guessedHandshake are guesses at why a crawl gets no pages.
	guessedBan
	guessedHandshake
	// banFrequency is the clause about how often the site bans an exit.
	banFrequency
)

// blockCause is what a site's blocks have turned out to mean. Of several, the highest counts.
type blockCause uint8

const (
	forbiddenURLs blockCause = iota + 1
	// undecided blocks are being tested, and become a probable ban if they last.
	undecided
	rateLimit
	ban
)

// signs is a set of further things that a conclusion tells the views.
type signs uint8

const (
	// exitsFail says that the site blocks or drops some exits, and not only for their rate.
	exitsFail signs = 1 << iota
	// slowsCrawl says that the gateway may hold requests back by its own judgement.
	slowsCrawl
	// outage says that requests wait for the site to come back.
	outage
	// standstill says that requests wait at the site itself, and so neither end nor are queued.
	standstill
	// mayBeLimit says that the cause is a rate limit if the gateway has learned a rate. A crawl that
	// starts from a remembered rate has too few blocks to show the limit again.
	mayBeLimit
)

// meanings has a row for every conclusion, in the order in which a sentence names them.
var meanings = []meaning{
	{
		conclusion: gatewayapi.NeverServed,
		words:      say(always("has served no page")),
	},
	{
		conclusion: gatewayapi.Down,
		words: sayWithAside(
			wording{"has been down for {span}{sign}", "seems to have been down for {span}{sign}"},
			wording{hedged: ", unless it limits or has banned every exit"}),
		action: runAgain, cause: 3, hides: groupsAsCause | guessedBan, signs: outage | slowsCrawl,
	},
	{
		conclusion: gatewayapi.Silent,
		words: sayWithAside(
			always("has not responded to requests for several URLs for {span}"),
			always(", unless the proxies hold them back")),
		action: checkProxies, gravity: Critical, subject: stalledSubject, cause: 4, signs: standstill,
	},
	{
		conclusion: gatewayapi.RejectsClient,
		words:      rejectsClient,
		cause:      2, hides: groupsAsCause | guessedBan, blocks: ban,
	},
	{
		conclusion: gatewayapi.Firewalls,
		words: sayWithAside(
			wording{"firewalls banned addresses{sign}", "may firewall banned addresses{sign}"},
			wording{hedged: ", unless the site or the proxies are slow or failing"}),
		action: replaceAddresses, cause: 7, hides: banFrequency, signs: exitsFail,
	},
	{
		conclusion: gatewayapi.Bans,
		words: sayWithAside(
			wording{"{bans}{sign}", "probably {bans}{sign}"},
			wording{hedged: ", unless that is the penalty of its limit"}),
		action: replaceAddresses, cause: 8, hides: banFrequency, blocks: ban, signs: exitsFail,
	},
	{
		conclusion: gatewayapi.Limits,
		words:      limits,
		// A limit comes before bans, because the summary lists the blocked addresses anyway.
		cause: 6, blocks: rateLimit, signs: slowsCrawl,
	},
	{
		conclusion: gatewayapi.Failing,
		words: sayWithAside(
			always("has kept failing through {exits} for {span}{sign}"),
			wording{", which the gateway keeps in cooldown", ", which the gateway keeps in cooldown, but the proxies may be the cause"}),
		action: checkProxies, cause: 12, signs: exitsFail | slowsCrawl,
	},
	{
		conclusion: gatewayapi.Testing,
		words:      undecidedBlocks,
		action:     useOtherAddresses, cause: 11, blocks: undecided, signs: exitsFail | slowsCrawl,
	},
	{
		conclusion: gatewayapi.Recovered,
		words: say(wording{
			"came back {span} ago, after failing through every exit{sign}",
			"probably came back {span} ago, after failing through the exits that were tried{sign}",
		}),
		action: fetchAgain, cause: 14, ends: gatewayapi.Down,
	},
	{
		conclusion: gatewayapi.DeadLinks,
		words:      say(always("has blocked signed links{sign} that may have expired")),
		action:     renewLinks, cause: 9,
	},
	{
		conclusion: gatewayapi.Forbids,
		words: say(wording{
			"forbids some URLs{sign} through exits that work",
			"probably forbids some URLs{sign} through exits that work",
		}),
		action: leaveOut, cause: 13, hides: guessedHandshake, blocks: forbiddenURLs,
	},
	{
		conclusion: gatewayapi.Errs,
		words:      say(wording{"fails for some URLs or at random{sign}", "has had failed tries{sign} whose cause is not known"}),
		action:     fetchAgain, cause: 15, signs: mayBeLimit,
	},
	{
		conclusion: gatewayapi.ClientsLeave,
		words:      clientsLeave,
		gravity:    Serious, subject: "the clients that timed out in the queue for {host}", cause: 5,
	},
	{
		conclusion: gatewayapi.NoControl,
		words: say(always("has blocked requests{sign}, and the gateway has no page with which to find out why, " +
			"so give its Site a controlPath that works without credentials and that no cache serves (epx create site --control-path)")),
		cause: 10,
	},
	{
		conclusion: gatewayapi.RejectsCA,
		words: say(wording{
			"has a client that keeps rejecting the CA of inspection, so " + trustCA,
			"has a client that seems to reject the CA of inspection, so " + trustCA,
		}),
		gravity: Serious, subject: "the client of {host} that rejects the CA", cause: 1, hides: groupsAsCause,
	},
	{
		conclusion: gatewayapi.UnknownPage,
		words:      unknownPage, ownLine: true, remedy: recognizePage,
		gravity: Critical, subject: warningSubject,
	},
	{
		conclusion: gatewayapi.RuleMatchesAll,
		words:      ruleMatchesAll, ownLine: true, remedy: correctRule,
		gravity: Critical, subject: warningSubject, hides: allBlocks | guessedBan,
	},
	{
		conclusion: gatewayapi.NeedsSession,
		words:      say(always("a browser's cookie has gone through several exits, " + useSession)),
		ownLine:    true,
	},
	{
		conclusion: gatewayapi.SplitLogin,
		words:      say(always("a login has reached several gateway replicas and cannot keep its exit, " + useSession)),
		ownLine:    true,
	},
	{
		conclusion: gatewayapi.SharedLimit,
		words:      say(always("have blocked an exit together{sign} and may share one limit")),
		ownLine:    true,
	},
}

const (
	useOtherAddresses = "add other addresses"
	replaceAddresses  = "replace the blocked addresses"
	fetchAgain        = "fetch the lost URLs again"
	leaveOut          = "leave those URLs out of the crawl"
	renewLinks        = "get new links for the lost URLs"
	runAgain          = "run the crawl again once it is back"
	checkProxies      = "test the proxies against it with epx check"

	trustCA    = "start it with epx run --inspect, or make it trust the certificate that epx ca prints"
	useSession = "which fails if the site ties cookies to an address, so use --session (or session=ID in the user name)"

	warningSubject = "the warning about the pages of {host}"
	stalledSubject = "the stalled crawl of {host}, which has resumed or has no more requests"
)

// rowOf returns -1 for a conclusion of a later release.
func rowOf(f client.SiteFinding) int {
	return slices.IndexFunc(meanings, func(m meaning) bool { return string(m.conclusion) == f.Conclusion })
}

func meaningOf(f client.SiteFinding) meaning {
	if row := rowOf(f); row >= 0 {
		return meanings[row]
	}
	return meaning{words: say(always("has the finding " + f.Conclusion + "{sign}"))}
}
