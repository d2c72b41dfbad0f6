// Package gcpemulator emulates the Compute Engine v1 REST API for Google's Go clients. It is a
// stateful http.Handler that models the lifecycle of instances, disks, operations and firewalls.
// Time passes only on the clock that it is given. Tests can inject faults per call, and list the
// remaining resources to find leaks.
//
// It implements only the methods in its route table, as the public reference describes them
// (https://cloud.google.com/compute/docs/reference/rest/v1). Where the reference does not specify a
// behaviour, a comment in the code names the source. It rejects any parameter or field that the
// SDK's compute-api.json does not define for the method, whether in the query, the body, a field
// selection or a filter.
//
// It differs from Compute Engine in these ways:
//
//   - Networks, subnets, service accounts, machine types and images are only names. An insert
//     accepts a network that does not exist.
//   - An instance is unreachable unless Options.OnRunning starts a server for it.
//   - Only values that affect the emulator are validated. Other values are returned unchanged.
//   - Disks are created only together with instances.
//   - Requests need no credentials, and have no rate limit unless one is set.
//   - Messages resemble the real ones, but are not identical.
package gcpemulator
