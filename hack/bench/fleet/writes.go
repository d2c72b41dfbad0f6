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

// auditPolicy makes the API server log each write of a Proxy, a pool or an Event. Its metrics count them too, but not by namespace. The
// election's Lease and ProviderHealth objects are heartbeats, whatever the size of the fleet.
const auditPolicy = `apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules:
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
	server.Configure().Set("audit-policy-file", w.file("audit.yaml")).Set("audit-log-path", w.file("audit.log")).Set("audit-log-maxsize", "10000")
	return os.WriteFile(w.file("audit.yaml"), []byte(auditPolicy), 0o600)
}

// request is a kind of write.
type request struct {
	namespace, verb, resource string
	code                      int
}

// tally counts writes.
type tally map[request]int

func (t tally) count(match func(request) bool) (n int) {
	for r, times := range t {
		if match(r) {
			n += times
		}
	}
	return n
}

func (t tally) total() int { return t.count(func(request) bool { return true }) }

func (t tally) in(namespace string) int {
	return t.count(func(r request) bool { return r.namespace == namespace })
}

// accepted leaves out rejected writes, because a bare client would not have to make them.
func (t tally) accepted(resource string) int {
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

// writes reads from the audit log what has been written so far.
func (w *world) writes() (tally, error) {
	log, err := os.Open(w.file("audit.log"))
	if err != nil {
		return nil, err
	}
	defer func() { _ = log.Close() }()
	t := tally{}
	for lines := bufio.NewReader(log); ; {
		line, err := lines.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			return t, nil
		}
		var e auditEvent
		if err := errors.Join(err, json.Unmarshal(line, &e)); err != nil {
			return nil, fmt.Errorf("reading the audit log: %w", err)
		}
		t[request{e.ObjectRef.Namespace, e.Verb, strings.TrimSuffix(e.ObjectRef.Resource+"/"+e.ObjectRef.Subresource, "/"), e.ResponseStatus.Code}]++
	}
}

type auditEvent struct {
	Verb           string
	ObjectRef      struct{ Namespace, Resource, Subresource string }
	ResponseStatus struct{ Code int }
}
