package gcpemulator

import (
	"fmt"
	"time"

	"cloud.google.com/go/compute/apiv1/computepb"
	"google.golang.org/protobuf/proto"
)

// operation is a change that is in progress, or that has ended and has not yet expired.
type operation struct {
	pb    *computepb.Operation
	scope string // "zones/…" or "global"
	runAt time.Time
	ended time.Time // zero while in progress
}

// operate creates an operation for the call. id and link identify the target, even if that is
// deleted or never created.
func (c *call) operate(kind, scope, link string, id uint64) *operation {
	op := c.newOperation(c.project, c.now, "operation", kind, scope, link, id)
	if token := c.query.Get("requestId"); token != "" {
		op.pb.ClientOperationId = &token
	}
	return op
}

// newOperation creates a PENDING operation. Its name has the same form as real ones, where the
// prefix "systemevent" marks operations that no client requested:
// https://github.com/googlefonts/fontbakery-dashboard/issues/81
func (e *Emulator) newOperation(p *project, now time.Time, prefix, kind, scope, link string, id uint64) *operation {
	number := e.number()
	name := fmt.Sprintf("%s-%d-%013x-%08x-%08x", prefix, now.UnixMilli(), now.UnixMicro(), uint32(number>>16), uint32(number))
	op := &operation{scope: scope, runAt: now.Add(e.opts.Delays.Pending), pb: &computepb.Operation{
		Kind: new("compute#operation"), Id: &number, Name: &name, OperationType: &kind,
		TargetLink: &link, TargetId: &id, User: new("emulator@" + p.id + ".iam.gserviceaccount.com"),
		InsertTime: new(stamp(now)), SelfLink: new(p.link(scope, "operations", name)),
	}}
	if scope != "global" {
		op.pb.Zone = new(p.link(scope))
	}

	p.operations[name] = op
	return op
}

// show returns the operation as the API presents it at the given time.
func (op *operation) show(now time.Time) *computepb.Operation {
	pb := proto.CloneOf(op.pb)
	switch {
	case !op.ended.IsZero():
		pb.Status, pb.Progress = computepb.Operation_DONE.Enum(), proto.Int32(100)
		pb.StartTime, pb.EndTime = new(stamp(earlier(op.runAt, op.ended))), new(stamp(op.ended))
	case now.Before(op.runAt):
		pb.Status, pb.Progress = computepb.Operation_PENDING.Enum(), proto.Int32(0)
	default:
		pb.Status, pb.Progress = computepb.Operation_RUNNING.Enum(), proto.Int32(20)
		pb.StartTime = new(stamp(op.runAt))
	}
	return pb
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// end ends the operation, unless it has already ended. The operation fails if late has errors.
func (op *operation) end(at time.Time, late *Late) {
	if op == nil || !op.ended.IsZero() {
		return
	}

	op.ended = at
	if late == nil {
		return
	}

	for _, w := range late.Warnings {
		op.pb.Warnings = append(op.pb.Warnings, &computepb.Warnings{Code: new(w.Code), Message: new(w.Message)})
	}
	if len(late.Errors) == 0 {
		return
	}

	status := late.Status
	if status == 0 {
		status = statusOf(late.Errors[0].Code)
	}
	op.pb.HttpErrorStatusCode = &status
	op.pb.HttpErrorMessage = new(httpMessage(status))
	op.pb.Error = &computepb.Error{}
	for _, e := range late.Errors {
		op.pb.Error.Errors = append(op.pb.Error.Errors, &computepb.Errors{
			Code: new(e.Code), Message: new(e.Message), ErrorDetails: op.details(e.Code, late),
		})
	}
}

// scoped returns the scope of the operations that the call's URL refers to.
func (c *call) scoped() string {
	if c.zone != "" {
		return "zones/" + c.zone
	}
	return "global"
}

// getOperation serves get and wait, for a name or a number.
func getOperation(c *call) (proto.Message, error) {
	for _, op := range c.project.operations {
		if op.scope == c.scoped() && (op.pb.GetName() == c.resource || hasNumber(op.pb.GetId(), c.resource)) {
			return op.show(c.now), nil
		}
	}
	return nil, errNotFound(c.project.path(c.scoped(), "operations", c.resource))
}
