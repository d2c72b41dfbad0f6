// Package providerhealth periodically checks the backends of all configured providers, and
// publishes the results as ProviderHealth objects, metrics, Events and log lines. In the code, an
// "entry" is one configured provider, a "target" is one of its backends (such as a host or a cloud
// project), and a "round" is one check of all providers.
//
//	interval ──┐           ┌─► Checker of entry a ─┐
//	           ├─► round ──┼─► Checker of entry b ─┼─► answer ──► OnChecked, metrics ──► object, if something changed
//	Refresh ───┘           └─► Checker of entry c ─┘                                          │
//	                 └─► objects of entries that are gone are deleted                         └─► Events of what was written
//
// # Rules
//
//   - Everything except the Checkers runs in one goroutine. A round only starts the Checkers, and
//     each result is handled when it arrives. So no provider waits for another provider, and
//     Refresh works while a Checker hangs.
//   - At most one Checker runs at a time for each revision of a provider's configuration. If a
//     Checker overruns its timeout, it is left running and its backends are reported as
//     CheckTimeout. The provider is checked again only after that Checker returns.
//   - A result is discarded if the provider's configuration changed during the check.
//   - The monitor modifies only objects that carry this installation's label. Updates are
//     conditional on the resourceVersion that was read, and deletions also on the UID.
//   - In the steady state, an object is written only once per ReportInterval. A different latency
//     or different details do not count as a change.
package providerhealth
