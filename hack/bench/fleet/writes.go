package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/envtest"
)

// auditPolicy makes the API server log each write of a Proxy, a pool or an Event. Its metrics count
// them too, but not by namespace. The election's Lease and the ProviderHealth objects are left out,
// because their writes are heartbeats that do not depend on the size of the fleet.
const auditPolicy = `apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules:
- level: Request # The body shows whether it is a latency correction.
  verbs: [patch]
  resources: [{group: crawl.example.com, resources: [proxies/status]}]
- level: Metadata
  verbs: [create, update, patch, delete]
  namespaces: [` + poolsNamespace + `, ` + importedNamespace + `]
  resources:
  - {group: crawl.example.com}
  - {group: events.k8s.io}
  - {group: "", resources: [events]}
- level: Metadata # so that a write of the bare client costs the same
  verbs: [create, patch]
  namespaces: [` + bareNamespace + `]
`

func (w *world) audit(server *envtest.APIServer) error {
	server.Configure().Set("audit-policy-file", w.File("audit.yaml")).Set("audit-log-path", w.File("audit.log")).Set("audit-log-maxsize", "10000")
	return os.WriteFile(w.File("audit.yaml"), []byte(auditPolicy), 0o600)
}

// request is a kind of write.
type request struct {
	namespace, verb, resource string
	code                      int
	// correction is set for a latency correction. How many there are depends on how busy the
	// machine was during the first probes.
	correction bool
}

// tally counts writes.
type tally map[request]int

func (t tally) count(match func(request) bool) (n float64) {
	for r, times := range t {
		if match(r) {
			n += float64(times)
		}
	}
	return n
}

// changes counts everything but latency corrections.
func (t tally) changes() float64 { return t.count(func(r request) bool { return !r.correction }) }

func (t tally) changesIn(namespace string) float64 {
	return t.count(func(r request) bool { return !r.correction && r.namespace == namespace })
}

// accepted leaves out rejected writes, because a bare client would not have to make them.
func (t tally) accepted(resource string) float64 {
	return t.count(func(r request) bool { return r.code < 300 && strings.HasPrefix(r.resource, resource) })
}

func (t tally) since(before tally) tally {
	out := tally{}
	for r, n := range t {
		if n -= before[r]; n > 0 {
			out[r] = n
		}
	}
	return out
}

// writes reads from the audit log what has been written since an earlier tally, which may be nil.
func (w *world) writes(before tally) (tally, error) {
	log, err := os.Open(w.File("audit.log"))
	if err != nil {
		return nil, err
	}
	defer func() { _ = log.Close() }()

	t := tally{}
	for lines := bufio.NewReader(log); ; {
		line, err := lines.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			return t.since(before), nil
		}

		var e auditEvent
		if err := errors.Join(err, json.Unmarshal(line, &e)); err != nil {
			return nil, fmt.Errorf("reading the audit log: %w", err)
		}
		t[request{e.ObjectRef.Namespace, e.Verb, strings.TrimSuffix(e.ObjectRef.Resource+"/"+e.ObjectRef.Subresource, "/"), e.ResponseStatus.Code, e.correctsLatency()}]++
	}
}

type auditEvent struct {
	Verb           string
	ObjectRef      struct{ Namespace, Resource, Subresource string }
	ResponseStatus struct{ Code int }
	RequestObject  struct{ Status map[string]any }
}

// correctsLatency reports whether the request patches nothing but the latency and the time of its
// probe.
func (e auditEvent) correctsLatency() bool {
	for field := range e.RequestObject.Status {
		if field != "latencyMillis" && field != "lastHealthCheckTime" {
			return false
		}
	}
	return e.RequestObject.Status["latencyMillis"] != nil
}
