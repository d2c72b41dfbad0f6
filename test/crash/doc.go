// Package crash kills the operator at each of its side effects. It checks that every existing Proxy
// still ends up with exactly one instance, and that no instance is orphaned.
//
// A normal run of a flow records every effect, which is a write to the API server or a call to the
// backend. The flow is then repeated three times for each effect. The operator dies before the
// request, between the request and its response (so that the request takes effect late), or after
// the response. A backend call gets a fourth run, in which it arrives long after the next operator
// has acted. The operator restarts with only its persisted state, and must converge.
//
// The tests use these backends:
//
//   - In-memory clouds, whose providers are assumed to be correct.
//   - A Compute Engine emulator, which the gcp provider calls over HTTP through Google's SDK.
//   - The fake cloud, for the aws, hetzner and digitalocean providers.
//   - Two in-memory libvirt daemons, for the kvm provider.
//
// With the last three, each mutating request is a separate effect. For kvm, two more cases run on a
// sample that CRASH_SEED selects. In one, a delayed call arrives between two calls of the next
// operator. In the other, an operator is paused between two calls instead of killed, and resumes
// long after another operator has acted.
//
// make e2e-kvm runs a sample of the crash matrix on real hypervisors. The whole matrix takes over
// an hour, as root:
//
//	CRASH_REAL=whole go run ./hack/hypervisor -hosts 2 -- go test -tags e2e -timeout 0 -v -run OnARealLibvirt ./test/crash
package crash
