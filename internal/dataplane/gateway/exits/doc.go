// Package exits decides which exit a request leaves through, and keeps what the requests show about the exits. It knows no HTTP.
//
// A Manager (manager.go) follows the operator's view (update.go, view.go) and reports to it (report.go). For one request, a Search
// (search.go) hands out a Try (try.go) at a time, and takes it back with its outcome (responses.go, failures.go). Package blocks
// draws the conclusions, and evidence.go carries them out. One of them is a Check (check.go), which asks for control requests.
// Package quality gets the speed and the failures of each try (performance.go). From that follow the proxies to pass over (preference.go),
// second tries (second.go), the entries of a list that rotate (rotation.go), and the IDs of a vendor to drop (vendor_renewal.go).
//
// Package breadth says how much effort a host is worth (effort.go), and package sections which part of a site a limit covers (sections.go).
//
// choose.go has the order in which an exit is looked for:
//
//  1. A session resumes its lease (leases.go), and a redirect or a login returns to its exit (affinity.go).
//  2. Any other request gets the least loaded uncapped proxy (picker.go) of the lowest tier that is worth it (tiers.go), without asking.
//  3. If the site holds exits back, a survey of them (survey.go) says what to wait for.
//  4. Otherwise the operator is asked for a lease (ask.go), so that all replicas agree on sessions and caps.
//
// A request for a paced site is then queued (turn.go). candidates.go says which proxies suit a request at all.
//
// One mutex guards all of this, because a choice reads the view, the leases and the evidence together. Only methods of Manager, Search,
// Try, Performance and Check take it. The other types are its parts, and expect it to be held.
//
// A request moves to the next tier in these cases:
//
//   - No exit of its tier is usable, or a pause or a rate per exit would delay it beyond its wait.
//   - Two of its connections have failed beyond chance, or two of its tries were blocked although the exits work. A forbidden URL gets one try in the next
//     tier.
//   - The site has refused it, and only one of its maxTries is left.
package exits
