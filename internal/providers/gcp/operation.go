package gcp

import (
	"context"
	"fmt"
	"slices"
	"strings"

	compute "google.golang.org/api/compute/v1"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

const operationDone = "DONE"

// creation is the insert operation of one creation attempt. A nil pointer means that the API knows
// no such operation.
type creation compute.Operation

func (c *creation) running() bool { return c != nil && c.Status != operationDone }
func (c *creation) ended() bool   { return c != nil && c.Status == operationDone }
func (c *creation) failed() bool  { return c.ended() && failed((*compute.Operation)(c)) != nil }

// target returns the numeric ID of the VM that the operation creates, or 0 if there is no operation.
func (c *creation) target() uint64 {
	if c == nil {
		return 0
	}
	return c.TargetId
}

// creation finds an attempt's insert operation by its request ID. There can be several if the API
// forgot the ID between two requests. It then returns an unfinished operation if there is any, and
// otherwise the newest.
func (p *Provider) creation(ctx context.Context, at place, ref provider.Ref) (*creation, error) {
	token := provider.CreateToken(ref.UID, ref.Attempt)
	all, err := p.api.operations(ctx, at.zone, fmt.Sprintf("clientOperationId=%q", token))
	if err != nil {
		return nil, err
	}

	var last *compute.Operation
	for _, o := range all {
		if o.ClientOperationId != token || o.OperationType != "insert" {
			continue // The server may have ignored the filter and listed every operation.
		}
		last = later(last, o)
	}
	return (*creation)(last), nil
}

// readableCreation is like creation, but treats the operation as unknown if the API refuses the
// list for good. Otherwise no deletion could ever finish. The list of zones then confirms that the
// project and the zone exist.
func (p *Provider) readableCreation(ctx context.Context, at place, ref provider.Ref) (*creation, error) {
	c, err := p.creation(ctx, at, ref)
	if !refusedForGood(err) {
		return c, err
	}
	if zones, listErr := p.api.zones(ctx); listErr != nil || !zones[at.zone] {
		return nil, err
	}
	return nil, nil //nolint:nilnil // nil means that the operation is unknown
}

// later returns the more relevant of two operations: an unfinished operation, or else the operation
// that started last. It compares parsed times and not strings, because the UTC offset in the
// timestamps changes with daylight saving time.
func later(a, b *compute.Operation) *compute.Operation {
	if a == nil || b.Status != operationDone ||
		a.Status == operationDone && createdAt(b.InsertTime).After(createdAt(a.InsertTime)) {
		return b
	}
	return a
}

// failure returns the classified error of a failed insert operation, or nil if the operation is
// missing, unfinished or successful.
func (p *Provider) failure(ref provider.Ref, c *creation) error {
	if !c.ended() {
		return nil
	}
	if err := failed((*compute.Operation)(c)); err != nil {
		return p.fail("create", ref.ID, err)
	}
	return nil
}

// operationError is the error of a failed Compute Engine operation.
type operationError struct {
	// codes holds the sorted codes of the operation's errors, such as QUOTA_EXCEEDED.
	codes []string
	// status is the HTTP status that a synchronous call would have returned, or 0 if the operation
	// has no status.
	status int
	text   string
}

func (e *operationError) Error() string { return e.text }

// failed returns the errors of a finished operation, or nil if it succeeded. Warnings do not count
// as errors.
func failed(o *compute.Operation) error {
	if o.Error == nil && o.HttpErrorStatusCode < 400 {
		return nil
	}

	e := &operationError{status: int(o.HttpErrorStatusCode)}
	var said, zones []string
	if o.Error != nil {
		for _, one := range o.Error.Errors {
			e.codes = append(e.codes, one.Code)
			said = append(said, one.Code+": "+one.Message)
			zones = append(zones, zonesAvailable(one.ErrorDetails)...)
		}
	}

	if len(said) == 0 {
		said = []string{"the API gives no reason"}
	}
	slices.Sort(e.codes)
	slices.Sort(said)
	slices.Sort(zones)
	if text := cloudvm.FirstNames(zones); text != "" {
		said = append(said, "listed as available: "+text)
	}

	e.text = strings.Join(said, "; ")
	return e
}

// zonesAvailable returns the zones that had room for the machine type at the time of a stock-out.
func zonesAvailable(details []*compute.OperationErrorErrorsErrorDetails) (zones []string) {
	for _, d := range details {
		if d != nil && d.ErrorInfo != nil {
			zones = append(zones, strings.Split(d.ErrorInfo.Metadatas["zonesAvailable"], ",")...)
		}
	}
	return zones
}

// deletion returns the latest delete operation for the VM or disk with this numeric ID, or nil if
// the API knows none.
func (p *Provider) deletion(ctx context.Context, zone, id string) (*compute.Operation, error) {
	all, err := p.api.operations(ctx, zone, fmt.Sprintf("targetId=%s AND operationType=%q", id, "delete"))
	if err != nil {
		return nil, err
	}

	var last *compute.Operation
	for _, o := range all {
		if identityOf(o.TargetId) != id || o.OperationType != "delete" {
			continue
		}
		last = later(last, o)
	}
	return last, nil
}
