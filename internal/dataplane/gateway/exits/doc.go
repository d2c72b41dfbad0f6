// Package exits decides which exit a request leaves through. It knows no HTTP. Package retry
// decides whether a request is tried again, and what that try needs (need.go).
//
// A Manager (manager.go) has the only mutex. It guards the exits of package inventory and the
// knowledge of package judgement together, because a choice reads both. The Manager applies updates
// from the operator (update.go) and reports to it (report.go).
//
// The glossary of package blocks defines the words "control" and "check".
//
// A request goes through these calls for each of its tries:
//
//  1. Search.Acquire (search.go) returns a Try (try.go), or a Refusal (refusal.go).
//  2. Try.Report (outcome.go) records how the try has gone (recorder.go), and returns an Assessment
//     (assessment.go) for package retry to decide on.
//  3. Try.End (end.go) gives the exit back, with the conclusion that package retry has drawn.
//  4. If that conclusion suspects the exit, Try.AwaitVerdict (verdict.go) waits for the control
//     requests of a Check (check.go).
//
// One table (standing.go) says whether an exit is open for a request, a last choice, held or excluded.
// choose.go has the order in which an exit is looked for:
//
//  1. A session resumes its lease (session.go) or moves for a cause (moves.go), and a redirect or a
//     login returns to its exit (affinity.go).
//  2. Any other request gets the best uncapped proxy (preference.go) of the lowest tier that is
//     worth using (tiers.go), without asking the operator.
//  3. If the site holds exits back, a survey of them (survey.go) says what to wait for (held_back.go).
//  4. Otherwise the operator is asked for a lease (ask.go), so that all replicas agree on sessions
//     and caps.
//
// reasons.go names every reason for which a request waits or gets no exit. The pure function
// hold.decide (hold.go) says which of the two it does, and Search.poll (waiting.go) acts on that.
//
// In a long list, that best proxy is picked before its request arrives, and connects in the
// background (ahead.go). It then waits in a queue of its host (ahead_queues.go).
//
// Shortlists (shortlists.go) keep a search short where many exits are held back, and only the first
// requests of a wait queue (wait_queues.go) search at all.
//
// A request for a paced site is then queued (turn.go). views.go reads the same table for epx
// and the console.
//
// Only the methods of Manager, Search, Try, SecondTries and Check take the mutex, and the
// goroutines of aheadOpener. All other types expect it to be held.
//
// A request moves to the next tier in these cases:
//
//   - No exit of its tier is usable, or a pause or a rate per exit would delay it beyond its wait.
//   - Two of its connections have failed beyond chance, or two of its tries were blocked although
//     the exits work. A forbidden URL gets one try in the next tier.
//   - The site has refused the request, and only one of its maxTries is left.
package exits
