// Package reload keeps the configured providers in line with the providers file while the operator
// runs.
//
// The reloader runs on every replica, because a standby has to know the providers when it takes
// over. A valid file is applied as a whole, and an invalid file is not applied at all. If the
// change of one provider would disown instances that are in use, that provider keeps its old
// configuration, and the change is retried.
//
// At the start there is no old configuration, so the operator skips the providers that it cannot
// build. The reloader reports and retries that file as if it had just rejected it.
package reload
