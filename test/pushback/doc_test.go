// Package pushback_test runs whole gateways and the operator's ledger and API in simulated time, against models of servers that limit, ban
// or fail. Only the sockets and the pool controller are replaced.
//
// Thresholds, round trips and the time for a new exit are drawn from a seed. PUSHBACK_SEEDS=N runs each case with N of them.
//
// make bench-worlds generates a site from each seed. Its independent traits are the kind of limiter, what it counts by, its status, what it
// announces, exits and URLs that never work, and chance. The real gateway and the retry loop of hack/bench/real crawl it in simulated time, and
// each site that falls short is printed. Half as many further sites add pools, a vendor, sessions, two gateways, bans and outages. SEED=424
// WORLDS=1 repeats one site, although its runs can differ. The rules were tuned on seeds below 1,000.
//
// The flaky family crawls the same sites through exits with a profile of package flakyproxy, and compares every body with the original.
// Some of its crawls have a timeout, retries, other numbers of connections, few pages, other hosts, or a limit on only one section.
// FAMILY=Flaky runs only that family. FAMILY=FlakyExits selects its comparison with the loop, and FAMILY=FlakyPools its pools and vendors.
//
// FAMILY=Impatient compares pages a minute at limited sites whose queue is longer than the timeout, in a fifth as many worlds.
//
// FAMILY=Personal gives the requests cookies, keys, UUIDs or one URL, so that few pages can be controls, and makes / useless at most sites.
// FAMILY=Promises adds stated limits and sites that keep state. Package audit judges those crawls, as it does all others.
package pushback_test
