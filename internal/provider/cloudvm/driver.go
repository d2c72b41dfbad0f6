package cloudvm

import (
	"context"
	"errors"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// Driver translates between the provider contract and one cloud. It makes no decision about
// ownership, attempts or absence, and never repeats a request. Its methods are called concurrently.
//
// An error is a *provider.Error, of which only Class, Reason, RetryAfter and Err need to be set. Any
// other error counts as permanent from Plan and InScope, and as transient from the other methods.
type Driver interface {
	// Plan validates the placement and cloud-init of req and returns the ID, which ends in
	// req.Name. It sends no request.
	Plan(req provider.CreateRequest) (id string, err error)
	// InScope returns why an ID is malformed or outside the configured account, or nil. It sends no
	// request.
	InScope(id string) error
	// Find reads all resources that have ref.ID, regardless of their owner. An empty result must
	// mean that the scope was readable. op is the calling method, so that a driver can leave out
	// requests whose result only Get uses.
	Find(ctx context.Context, op Op, ref provider.Ref) (Found, error)
	// Prepare makes the requests that must precede a creation. The function that it returns sends
	// the creation, with the ownership labels, as its first request.
	Prepare(ctx context.Context, req provider.CreateRequest, ref provider.Ref) (send func(context.Context) error, err error)
	// Delete removes a machine that Find returned, by its Identity. It succeeds if the machine is gone.
	Delete(ctx context.Context, machine provider.Instance) error
	// List returns at least all machines of this installation.
	List(ctx context.Context) (provider.Listing, error)
}

// Op is the name of a provider method, as it appears in errors.
type Op string

// The methods that call Find.
const (
	OpCreate Op = "create"
	OpGet    Op = "get"
	OpDelete Op = "delete"
)

// Found is the result of Find. Only Machines is required. If the cloud reports the status of create
// operations, the driver must read that status before it reads the machines.
type Found struct {
	// Machines have zero Marks unless they carry a complete set of ownership labels.
	Machines []provider.Instance
	// Partial means that Machines holds only resources that are created before the VM, such as a disk.
	Partial bool
	// Creating means that the cloud is still working on a creation under this ID.
	Creating bool
	// Ended means that the attempt's create operation has finished, and that the cloud will ignore
	// any duplicate request that arrives later.
	Ended bool
	// Failure is why the attempt's creation failed after it was accepted.
	Failure error
}

// ErrNameTaken is wrapped by the error of a creation whose name is in use. Create then reads the
// machine that has the name.
var ErrNameTaken = errors.New("the API reports that the name is taken")

// Classified returns err with a class, for a Driver to return.
func Classified(class, err error) *provider.Error { return &provider.Error{Class: class, Err: err} }
