// Package testutil has no code. The packages below it help to write tests, and this list says what
// to use for each need:
//
//   - An API server: controlplane.Config(t), with controlplane.Main(m) in TestMain.
//   - A write that the API server rejects: admissionpolicy.Deny.
//   - A program of cmd/: programs.Install, which links it once for all packages.
//   - A program that may be missing, such as Squid: installed.Need, which skips the test without it.
//   - A child process or a real timeout: tier.Standard(t), which leaves the test to make test.
//   - Many seconds, or Helm, kustomize or kubectl: tier.Full(t, reason), which leaves it to make
//     test-full.
//   - An address that the test does not own: isolated.Rerun(t), which runs it as root in a network
//     namespace with only loopback.
//   - A mock site, proxy or relay: the package servers, with a certificate of the package selfsigned.
//   - A site on ports 80 and 443 of a public address: the package publicsite.
//   - Many requests from several clients at once: workers.Each.
//   - To wait for a result: the package eventually, or testing/synctest; never sleep.
//   - A bound on real time: timing.AtMost, which only make bench enforces.
//   - A clock that differs from the API server's or the backend's: the package wrongclock.
//   - A whole operator in a simulation: operator.NewCore.
//   - Gateways against a server that limits, bans or fails, in simulated time: a case in
//     test/pushback; PUSHBACK_SEEDS=20 tries more thresholds.
//   - An odd request or response that must survive inspection: a trait in TestDifferential, which
//     runs curl over HTTP/1.1 and HTTP/2; DIFFERENTIAL_SEEDS=20 tries more mixes.
package testutil
