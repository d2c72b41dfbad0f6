// Package pushback_test runs whole gateways and the operator's ledger and API in simulated time,
// against models of servers that limit, ban or fail. Only the sockets and the pool controller are
// replaced.
//
// Thresholds, round trips and the time for a new exit are drawn from a seed. PUSHBACK_SEEDS=N runs
// each case with N of them.
//
// make bench-worlds generates a site from each seed. Its independent traits are the kind of
// limiter, what it counts by, its status, what it announces, exits and URLs that never work, and
// chance. The rules were tuned on seeds below 1,000. docs/development/testing.md says how to
// repeat, trace and compare crawls. Each test whose name begins with TestWorlds_ is a family, and
// FAMILY is the start of the rest of that name:
//
//   - TheGateway compares the gateway with the loop of package retryloop, in WORLDS worlds.
//   - Pools adds pools, a vendor, sessions, two gateways, bans and outages, in half as many.
//   - FlakyExits and FlakyPools crawl the same sites through exits with a profile of package
//     flakyproxy, and compare every body with the original. Some crawls have a timeout, retries,
//     other numbers of connections, few pages, other hosts, or a limit on only one section.
//   - Impatient compares pages a minute at limited sites whose queue is longer than the timeout, in
//     a fifth as many worlds.
//   - AFixedProxy measures what the test of rotation costs a list with one entry, in a quarter as many.
//   - Personal gives the requests cookies, keys, UUIDs or one URL, so that few pages can be
//     controls, and makes / useless at most sites.
//   - Promises adds stated limits and sites that keep state. Package audit judges those crawls, as
//     it does all others.
//   - Changing crawls sites whose limits begin, change and end, for up to three hours, in two
//     fifths as many worlds.
//   - Costly crawls sites for two hours at which exceeding the limit can cost a block or a ban. It
//     has at most 40 worlds, or a fifth of WORLDS.
//   - Outages makes all proxies fail for up to two minutes while the site works, as when the user's
//     network drops, in half as many worlds. In a tenth of those, a vendor rejects single requests
//     with its own limit instead.
//   - Disruptions has faults that affect only a part of a crawl, in a fifth as many worlds, or 36
//     with BASE: exits with unequal quotas, an outage of the site that is longer than the wait, and
//     a host that the proxies begin to refuse in mid-crawl.
//   - Controls has sites at which control requests can cost more than their results are worth, in
//     a fifth as many worlds: long lists that are partly banned, an allowance for each address, a
//     quota for guests, runs of missing files, and a method that never works.
//   - Replicas spreads the requests over up to six gateways.
//   - Neighbours is a fixed table of 160 crawls, which differ in the story, the status, Retry-After
//     and the length of the list.
//
// # Reading the output
//
// In a comparison, the false findings count the worlds with a false statement that was given as
// certain. A comparison keeps its results in dist/worlds, so that no program crawls a world twice.
// You can delete that directory.
//
// make bench-worlds ends with how often each rule of package blocks/rules has decided, by the true
// cause of the rejection, and names the rules that have decided nothing. With BASE, it prints the
// rules whose counts have changed. A rule that blames the URL under "a limit", or bans under
// "chance", is wrong that often. A decision about an exit alone counts for that exit's last
// rejection.
//
// A trace is long, so filter it by its second column:
//
//   - site has each rejection with its true cause.
//   - client has the requests that got no page.
//   - gateway has each rule that decides, the verdicts and the phases of exits (blocks/exit.go).
//   - pool has the purchases.
//   - operator has the learned rate, with the limits that have changed it (gatewayapi/pacing.go).
//     Their times are in milliseconds.
//
// To trace an ordinary test, run go test ./test/pushback -run NAME -v -args -trace.
package pushback_test
