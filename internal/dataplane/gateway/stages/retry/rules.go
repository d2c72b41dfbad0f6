package retry

// Rule names the branch of Decide that has chosen an Action. Users see these names in the log of
// requests. hack/reference copies each name and its comment into the page "Names of rules",
// so the comments are written for users.
type Rule string

// These rules send a request again after a rejection.
const (
	// The site refuses the exit, or the exit no longer exists, as after a test for rotation. The
	// request goes on at once, and the try does not count.
	retryExitIsRefused Rule = "Retry/exit-is-refused"
	// The URL has not been shown to be the cause, so the exit, a limit or chance may be. The request
	// takes the next usable exit, or waits for the end of a pause and then tests that exit. The try
	// does not count for now.
	retryExitMayBeCause Rule = "Retry/exit-may-be-cause"
	// A retry without a pause has not helped, so the request pauses. The try does not count for now.
	retryQuickTryFailed Rule = "Retry/quick-retry-did-not-help"
	// The site has stated a wait, and has rejected the request several times. It may ask for the
	// same short wait for ever, so the pauses grow.
	retryWaitIsStatedAgain Rule = "Retry/wait-is-stated-again"
	// The host has served no page, and seems to share a limit with the other hosts of a platform.
	// The request pauses while those hosts test the limit.
	retryPlatformMayLimit Rule = "Retry/platform-may-limit"
	// More than eight tries were rejected without counting, which suggests an outage or a limit on
	// the whole site. The request pauses between tries instead of running through a long list.
	retryManyRejections Rule = "Retry/many-rejections"
	// The next try may be the last, so it waits long enough to outlast a limit per second.
	retryLastAfterLimit Rule = "Retry/last-try-after-limit"
	// The URL or chance is to blame. The try counts, and the next follows after a short pause.
	retryMayBeChance Rule = "Retry/may-be-chance"
	// The request has used up its tries, but gets another after a pause. Each try that proves little
	// about the URL earns one, such as a try through the exit that had just rejected the request.
	retryExtraTry Rule = "Retry/extra-try"
	// The URL seems forbidden, or the cause is unknown. The try counts, and another exit is tried.
	retryURLMayBeForbidden Rule = "Retry/url-may-be-forbidden"
	// The cause is unknown, and may be a limit that the control request has met too. The try
	// counts, and the next follows after a pause.
	retryMayBeLimit Rule = "Retry/may-be-limit"
	// A rejection that the URL may have caused moves no session. The try counts, and the request is
	// repeated through the session's exit after a pause.
	retrySessionKeepsExit Rule = "Retry/session-keeps-exit"
	// The site may refuse the whole network of this tier, so a higher tier is tried.
	retryNetworkMayBeRefused Rule = "Retry/network-may-be-refused"
	// The site may refuse the whole group of a new session's exit, so the session moves to a higher
	// tier.
	retrySessionMovesUp Rule = "Retry/session-moves-up"
	// The exits so far were rejected or could not connect, and the site may accept only a few
	// addresses. The request gets up to 20 tries beyond its usual ones, each through another exit.
	// After `Retry/failed-exits-again`, these are the exits that could not connect before.
	retryUnseenExit Rule = "Retry/unseen-exit"
	// The URL looks signed for an address, so it is tried through the exit that last served the
	// client's connection.
	retrySignedLink Rule = "Retry/link-may-be-signed"
	// The response is an unknown block page, or lacks an expected text for which no exit is blamed. The
	// try counts, and another exit of the same tier is tried.
	retryDoubtedPage Rule = "Retry/doubted-page"
	// The proxy has a price per request, so the request is repeated without a control request.
	retryPaidRejection Rule = "Retry/paid-try-was-rejected"
)

// These rules send a request again after a try without a whole response.
const (
	// Working proxies fail in this way now and then, so the request is repeated at once in the same
	// tier. The try counts only if its body broke off. A request gets up to eight such retries in a
	// row, and usually only two if it was sent, because its URL may be the cause. For plain HTTP, a
	// 502 or 503 on a new connection can be taken for such a failure, because it looks like the
	// proxy's own error page. It is then listed as 502 `destination_unavailable`.
	retryRandomFailure Rule = "Retry/random-failure"
	// The connection has failed. A session or a login opens another through the same exit before
	// it gives that exit up.
	retrySameExit Rule = "Retry/same-exit-first"
	// A reused connection was closed before any response (`upstream_failed`), or the gateway has cut
	// a try, such as a silent one. The try does not count, and the next may take the same exit.
	retryNewConnection Rule = "Retry/new-connection"
	// The connection of a session was reset. A new one through the same exit shows whether its
	// proxy has died.
	retrySessionWasReset Rule = "Retry/session-was-reset"
	// The connection was refused, broken or silent, and the site may be the cause. The try counts,
	// and another exit is tried.
	retrySiteMayHaveFailed Rule = "Retry/site-may-have-failed"
	// The proxy has failed, or has not reached the site, so another exit is tried.
	retryProxyFailed Rule = "Retry/proxy-failed"
	// Two exits have failed, and some sites drop the packets of whole networks, so a higher tier is
	// tried.
	retryTierFailed Rule = "Retry/tier-failed"
	// A site that has worked showed a bad certificate. The proxy may forge it, so another is tried.
	retryForgedCertificate Rule = "Retry/certificate-may-be-forged"
	// The exit seems to have no route to the site, so one of the other address family is tried.
	retryNoRoute Rule = "Retry/no-route"
	// A session's exit has not reached the site. The session moves only if a tunnel through another
	// exit opens, so that a site that is down moves no session.
	retryTestTunnel Rule = "Retry/test-tunnel-first"
	// A tunnel through another exit has opened, so the session moves there.
	retryTunnelOpened Rule = "Retry/other-exit-reaches-site"
	// The vendor has no exit for this ID, so another ID is tried.
	retryOtherID Rule = "Retry/vendor-has-no-exit"
	// The vendor has applied a limit of its own. The try does not count, and that vendor gets the
	// next one only after a pause.
	retryVendorLimit Rule = "Retry/vendor-limit"
	// The vendor does not take this request, so another proxy is tried.
	retryVendorRefusal Rule = "Retry/vendor-refuses-request"
)

// These rules give a few quick tries to a host of a broad crawl that has served no page.
const (
	// The request is repeated at once, without a control request.
	retryBriefly Rule = "Retry/quick-try"
	// The host may just be busy, so the request waits for the host's other tries to end.
	retryAfterOtherRequests Rule = "Retry/await-other-requests"
	// The host has served another request meanwhile, so every exit may be tried again.
	retryHostServes Rule = "Retry/host-serves"
	// The proxy may have been full, so the request gets one extra try.
	retryProxyWasFull Rule = "Retry/proxy-may-be-full"
)

// These rules apply if a request finds no exit, or if the rules above would give it up.
const (
	// No other exit is available, so those that have failed the request are tried again.
	retryFailedExits Rule = "Retry/failed-exits-again"
	// No other exit is available. An exit that has rejected the request may have been the cause, so
	// the request waits for any exit.
	retryWaitForExit Rule = "Retry/wait-for-any-exit"
	// The request would wait too long in this tier, and a higher tier has an exit.
	retryTierIsBusy Rule = "Retry/tier-is-busy"
	// The site refuses every exit for longer than the request may wait, so the request gets one
	// last try through any of them.
	retryAllExitsRefused Rule = "Retry/every-exit-is-refused"
	// No try gets past the proxies, as when the network is down. The request pauses and tries them
	// all again, until its wait is over. If only health probes can tell a broken proxy from a dead host,
	// it does so for a few seconds, until they have run.
	retryProxyOutage Rule = "Retry/proxies-are-down"
	// The usual tries were rejected, but a limit or a restart may have met them all. The request is
	// repeated after growing pauses, for as long as the crawl's patience lasts.
	retryLate Rule = "Retry/late-try"
	// The site refuses one signed link after another. They may have lapsed, or every exit may be blocked
	// for a while, so the link is repeated after growing pauses.
	retryLinkLater Rule = "Retry/link-may-be-blocked"
	// The exit of a session or a login is refused one signed link after another. Only other exits can
	// show whether it is banned, so a few of these links try up to five.
	retryLinkElsewhere Rule = "Retry/link-may-work-elsewhere"
	// The higher tier has not served the session either, so one more try moves it back down.
	retrySessionMovesDown Rule = "Retry/session-moves-down"
	// The request would be given up, but its last response broke off, was late or was too large to
	// keep. The client gets whatever one last try brings. That try obeys a wait that the site has stated.
	retryLastResort Rule = "Retry/last-resort"
)

// The result is final.
const (
	// The response is passed on as it is, because no retry could improve it, or because the request
	// is pinned.
	stopNoRetryNeeded Rule = "Stop/response-is-final"
	// The rule that gave the last try its verdict allows no further try.
	stopFinalVerdict Rule = "Stop/verdict-is-final"
	// An earlier rule has made this try the last, so the client gets its result.
	stopLastTry Rule = "Stop/was-last-try"
	// The request is for a third party's resource on a browser's page, whose rejection is not
	// retried.
	stopThirdParty Rule = "Stop/third-party-resource"
	// The site has caused the failure, as with a malformed response, so any exit would fail too.
	stopSiteFault Rule = "Stop/site-is-at-fault"
)

// Another try would be unsafe for the request, or for its session or login.
const (
	// The site may have received the request, and it is not safe to send twice, like most POSTs.
	stopNotRepeatable Rule = "Stop/not-repeatable"
	// Only another exit could help, but this failure is no reason to move a session or a login.
	stopKeepsExit Rule = "Stop/keeps-its-exit"
)

// The request has reached a bound that the user has stated, or that protects the user's money.
const (
	// The request has reached the site as often as the Site's stated `maxTries` allows.
	stopStatedTries Rule = "Stop/stated-max-tries"
	// The request has had both of the tries that it may pay for at a price per request.
	stopPaidTries Rule = "Stop/no-paid-tries-left"
	// The request is pinned to one proxy, and is sent once.
	stopPinned Rule = "Stop/pinned"
	// The session is strict, so it cannot leave an exit that is refused or broken.
	stopStrictSession Rule = "Stop/strict-session"
	// The response is an unknown block page, or lacks an expected text for which no exit is blamed. That
	// moves no session or login.
	stopDoubtKeepsExit Rule = "Stop/doubted-page-keeps-exit"
)

// The request has no tries left.
const (
	// The request has used up its tries, including any extra ones.
	stopNoTriesLeft Rule = "Stop/no-tries-left"
	// The request has used up its tries. Rejections that its exits may have caused now count too,
	// because its wait is over or there were too many.
	stopNoFreeTries Rule = "Stop/no-free-tries-left"
	// The URL was found forbidden twice, or has had its one try in a higher tier. For a request
	// with a login, once is enough.
	stopForbidden Rule = "Stop/url-is-forbidden"
	// The host has never served a page, and every response looked like a proxy's error page, so the
	// host is taken to be down.
	stopDeadHost Rule = "Stop/host-seems-dead"
	// The host belongs to a broad crawl and has served no page, so it gets only a few quick tries.
	stopBriefEffort Rule = "Stop/quick-tries-are-over"
	// The session has moved to a higher tier, which has not served it either.
	stopHigherTierFailed Rule = "Stop/higher-tier-did-not-help"
	// As many exits have failed in a row as one request may try.
	stopFailedExits Rule = "Stop/too-many-exits-failed"
	// The gateway has cut as many tries of the request as it may.
	stopCutTooOften Rule = "Stop/cut-too-often"
)

// The request has no time left.
const (
	// The pause before the next try would end after the request's wait.
	stopPauseIsTooLong Rule = "Stop/pause-exceeds-wait"
	// The request's wait has ended before the verdict on its last try.
	stopNoVerdict Rule = "Stop/no-verdict-in-time"
	// The failed connections have used up their time, which is twice the dial timeout.
	stopConnectTime Rule = "Stop/no-time-to-connect"
	// The try was not sent, for example because its place in a paced queue did not come in time.
	stopNotSent Rule = "Stop/try-was-not-sent"
)

// The request has no exit.
const (
	// No exit that the request may use was available within its wait. After some failures and
	// rejections, a request does not wait, and takes only another exit that is free at once.
	stopNoExit Rule = "Stop/no-exit"
	// The `--via` proxy has failed, and every exit is reached through it.
	stopViaFailed Rule = "Stop/via-proxy-failed"
	// The gateway has reached its limit on open files, and has no unused connection left to close.
	stopOutOfFiles Rule = "Stop/out-of-open-files"
)

// A Budget ends the request.
const (
	// A Budget is spent.
	stopBudget Rule = "Stop/budget-is-spent"
)

// The client ends the request.
const (
	// The client has left.
	stopClientLeft Rule = "Stop/client-left"
	// The gateway has ended the client's request, for example because its body was malformed or late.
	stopAborted Rule = "Stop/request-was-aborted"
)
