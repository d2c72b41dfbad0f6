package gcpemulator

import (
	"maps"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"
)

// request is a write request, which is stored under its requestId.
type request struct {
	call, zone, resource string
	body                 proto.Message
	op                   *operation
	first                time.Time
}

// remembered looks up the call's requestId. A repeated request gets the current state of its
// original operation, even if that has ended or failed, and has no further effect. The reference
// (https://cloud.google.com/compute/docs/reference/rest/v1/instances/insert) says so, and says that
// the ID must be a UUID other than zero. According to
// https://github.com/piercefreeman/cloud-gpu-reliability/pull/5, every repetition gets the same
// operation. Compute Engine does not document what happens if the request differs, so the emulator
// assumes that it is rejected.
func (c *call) remembered(body proto.Message) (*operation, error) {
	token := c.query.Get("requestId")
	if token == "" {
		return nil, nil
	}
	if parsed, err := uuid.Parse(token); err != nil || parsed == uuid.Nil || len(token) != 36 {
		return nil, errInvalid("requestId", token, "Must be a valid UUID.")
	}

	r := c.project.requests[token]
	if r == nil {
		return nil, nil
	}
	if r.call != c.name || r.zone != c.zone || r.resource != c.resource || !proto.Equal(r.body, body) {
		return nil, errInvalid("requestId", token, "The request ID has been used for a request with other parameters.")
	}
	return r.op, nil
}

// remember stores the operation under the call's requestId. Requests that are rejected immediately
// are not stored.
func (c *call) remember(body proto.Message, op *operation) {
	if token := c.query.Get("requestId"); token != "" && c.opts.RequestMemory > 0 {
		c.project.requests[token] = &request{
			call: c.name, zone: c.zone, resource: c.resource, body: proto.Clone(body), op: op, first: c.now,
		}
	}
}

// forget drops the requests and finished operations that have expired.
func (p *project) forget(now time.Time, opts Options) {
	if now.Before(p.forgetAt) {
		return
	}

	// Nothing that is added later can expire before this time.
	p.forgetAt = now.Add(min(opts.RequestMemory, opts.OperationMemory))
	over := func(end time.Time) bool {
		if end.After(now) && end.Before(p.forgetAt) {
			p.forgetAt = end
		}
		return !end.After(now)
	}

	maps.DeleteFunc(p.requests, func(_ string, r *request) bool { return over(r.first.Add(opts.RequestMemory)) })
	maps.DeleteFunc(p.operations, func(_ string, op *operation) bool {
		return !op.ended.IsZero() && over(op.ended.Add(opts.OperationMemory))
	})
}
