package provider

import (
	"context"
	"errors"
	"strings"
	"time"
)

// Provider runs instances on one backend.
//
// Calls block at most until ctx ends or the provider's own call timeout passes, whichever is first.
// Every error is an *Error (see Wrap); Class tells what to do about it.
type Provider interface {
	// Plan validates req and returns the ID that the instance would be created with. The last
	// element of an ID is CreateRequest.Name. A listed instance with any other name is not treated
	// as this operator's (see NamedFor).
	//
	// Plan does not create or change any resource of an instance. It may start to prepare shared
	// inputs, such as a base image, in the background, and returns ErrTransient until they are
	// ready. If a value can never be satisfied, Plan returns ErrPermanent with a message that names
	// the field and the value. If the scope is known to be full, it returns ErrQuotaExceeded.
	Plan(ctx context.Context, req CreateRequest) (id string, err error)

	// Create asks the backend to create the instance that ref describes. It returns ErrPermanent if
	// Plan(req) is not ref.ID. It returns ErrTransient if ref.RequestedAt is older than the call
	// timeout, or if another attempt of the same Proxy has the ID. It returns ErrConflict if a
	// resource of another owner has the ID. It never returns ErrNotFound.
	Create(ctx context.Context, req CreateRequest, ref Ref) error

	// Get returns the instance with ref.ID. The instance may be from another attempt, so callers
	// compare Marks.Attempt if Identity is set. While no instance is visible yet, Get reports
	// StateProvisioning, with zero Marks if the backend does not know of a creation either.
	//
	// ErrNotFound confirms that the instance is absent. ErrConflict means that a resource of another
	// owner has the ID. That also confirms that the Proxy's own instance is absent, unless the reason is
	// ReasonAbsenceUnproven, which means that a Create sent for ref may still take effect.
	Get(ctx context.Context, ref Ref) (*Instance, error)

	// Delete asks the backend to remove the instance of the attempt that ref names, and no other
	// instance. It succeeds if that instance is absent or already being removed. Get keeps
	// returning the instance until it is gone. If a resource of another owner has the ID, Delete
	// leaves it alone and returns ErrConflict.
	Delete(ctx context.Context, ref Ref) error

	// ListByTag returns every instance of this installation, including instances that are being
	// removed. Scopes that could not be read are named in Listing.Unread. An error means that there
	// is no usable result at all.
	ListByTag(ctx context.Context) (Listing, error)
}

// CredentialUpdater is implemented by providers that can change the proxy credentials of a running
// instance. With such a provider, rotating the credentials does not change the spec hash (see
// SpecMark), so the instance is not replaced.
type CredentialUpdater interface {
	// UpdateCredentials makes creds the only credentials that the instance of ref accepts. It is
	// idempotent. It returns once the backend has stored the credentials, and the instance applies
	// them within 30 s. After an error, the instance may have either the old or the new
	// credentials. If the instance was created without credentials and cannot add them, the error
	// is ErrPermanent with ReasonCreatedWithoutCredentials.
	UpdateCredentials(ctx context.Context, ref Ref, creds Credentials) error
}

// CredentialOverlapper is implemented by a CredentialUpdater whose instances can accept two sets of
// credentials, so that leases keep working while the credentials change.
type CredentialOverlapper interface {
	// OverlapsCredentials reports whether UpdateCredentials makes the instance accept
	// Credentials.Previous too. The operator then ends the overlap with a second call.
	OverlapsCredentials() bool
}

// Targeter is implemented by providers whose backend has parts, such as hosts or projects, that can
// fail independently.
type Targeter interface {
	// Target names the part of the backend (host, project) that a call for ref goes to. It does not
	// block.
	Target(ref Ref) string
}

// SingleSender is implemented by providers whose backend may have neither idempotency tokens nor
// unique names.
type SingleSender interface {
	// SendsOnce reports whether a repeated Create could make a second instance. If so, the operator
	// calls Create at most once for each attempt, and after a crash waits until Get shows the
	// instance or confirms its absence.
	SendsOnce() bool
}

// Scoper is implemented by providers whose configuration may be reloaded while their instances are
// in use. Both methods use only the ID and the configuration: they send no request, do not block,
// and still work after Close.
type Scoper interface {
	// InScope returns nil if the ID is within the provider's configured scope. Otherwise it returns
	// the error that Get would return, which is ErrPermanent with ReasonScopeMismatch.
	InScope(id string) error

	// Sites returns the location in which the provider looks for the instance, if the ID does not
	// contain it: for example a directory or the address of a server. Each returned name is enough
	// to identify the location. If two configurations have no name in common, each would report the
	// other's instances as absent. An empty result means that the ID alone locates the instance.
	Sites(id string) []string
}

// Namespaced is implemented by providers whose instances can be objects in the operator's own cluster.
type Namespaced interface {
	// InNamespace reports whether every part of the instance is in that namespace of the operator's
	// cluster, so that deleting the namespace deletes the instance. An empty ID stands for the
	// instance that a Proxy in the namespace would get. It does not block.
	InNamespace(id, namespace string) bool
}

// EvictionLimiter is implemented by providers whose backend evicts instances for maintenance, as
// kubectl drain does, and can be told to leave some running.
type EvictionLimiter interface {
	// LimitEvictions makes limits the provider's only limits. It is idempotent, and does not restrict
	// Delete. Each of its requests takes at most the call timeout. After an error, some limits may
	// have been applied.
	LimitEvictions(ctx context.Context, limits []EvictionLimit) error
}

// EvictionLimit keeps some instances of one pool from being evicted.
type EvictionLimit struct {
	// Namespace and Pool name the ProxyPool.
	Namespace, Pool string
	// Available has the sorted UIDs of the Proxies that serve clients, and is not empty. The instances
	// of other Proxies may always be evicted.
	Available []string
	// Keep is how many available instances must remain after an eviction. It is at least 1.
	Keep int
}

// Ref is what a Proxy's status records about its instance.
type Ref struct {
	// ID identifies the instance at the provider. The instance cannot exist under any other ID.
	ID string
	// UID of the owning Proxy.
	UID string
	// Attempt numbers the tries to create an instance for the Proxy, starting at 1.
	Attempt int64
	// RequestedAt is when the intent to create the instance was last written to the Proxy's status.
	// Get may receive a later time, which only delays the confirmation that the instance is absent.
	RequestedAt time.Time
	// Identity, if set, restricts a Delete to the instance for which ListByTag or Get returned this
	// Instance.Identity.
	Identity string
}

// PlanTargeter is implemented by providers whose Plan sends requests to the backend. Concurrency
// limits apply to Plan only for these providers.
type PlanTargeter interface {
	// PlanTarget names the part of the backend that Plan of req goes to, "" for none. It does not block.
	PlanTarget(req CreateRequest) string
}

// Placement describes the location, machine type and image of an instance. Each provider's guide
// explains what the fields mean there.
type Placement struct {
	Region      string
	Zone        string
	MachineType string
	Image       string
}

// Credentials are the user name and password that the proxy requires from its clients. They must
// never be logged or put into an error.
type Credentials struct {
	Username string
	Password string
	// Revision changes exactly when Username or Password changes. It reveals nothing about their values.
	Revision string
	// Previous, if set, must be accepted too. Only a CredentialOverlapper gets it.
	Previous *Credentials
}

// Revisions identifies the credentials together with the previous ones. Without those it is Revision.
func (c Credentials) Revisions() string {
	if c.Previous == nil {
		return c.Revision
	}
	return c.Revision + "+" + c.Previous.Revision
}

// Check rejects credentials that Basic authentication cannot carry. Its errors name spec.auth and
// show neither value.
func (c Credentials) Check() error {
	control := func(r rune) bool { return r < 0x20 || r == 0x7f }
	switch {
	case c.Username == "" || c.Password == "":
		return errors.New("spec.auth: user name and password must not be empty")
	case strings.Contains(c.Username, ":"):
		return errors.New("spec.auth: the user name must not contain a colon")
	case strings.ContainsFunc(c.Username+c.Password, control):
		return errors.New("spec.auth: the user name or password contains a control character, such as a newline")
	}
	return nil
}

// String returns a placeholder, so that formatting cannot leak the credentials.
func (c Credentials) String() string { return "Credentials{hidden}" }

// GoString hides the credentials from %#v.
func (c Credentials) GoString() string { return c.String() }

// KeyPair is the certificate chain and the private key of a proxy, both in PEM. The key must never
// be logged or put into an error.
type KeyPair struct {
	Certificate string
	Key         string
}

// String returns a placeholder, so that formatting cannot leak the key.
func (k KeyPair) String() string { return "KeyPair{hidden}" }

// GoString hides the key from %#v.
func (k KeyPair) GoString() string { return k.String() }

// CreateRequest is everything an instance is made from.
type CreateRequest struct {
	// Name is NameFromUID(UID): 22 characters, a DNS label.
	Name string
	// UID, Namespace and ProxyName identify the owning Proxy.
	UID       string
	Namespace string
	ProxyName string
	// Pool names the Proxy's pool, if it has one, so that the backend can spread the members. It is
	// not part of Spec.
	Pool      string
	Placement Placement
	// CloudInit is the user-data with its variables filled in; it may hold secrets. Empty means none.
	CloudInit string
	// Port is where the proxy listens, 1 to 65535.
	Port int32
	// Credentials, if not nil, are required from every client of the proxy.
	Credentials *Credentials
	// TLS, where not nil, makes the proxy speak only TLS. CloudInit already contains it. A provider
	// that takes no cloud-init must give it to the proxy or reject the request.
	TLS *KeyPair
	// Spec is the hash of the desired spec (see SpecMark). The provider stores it unchanged with
	// the instance.
	Spec string
}

// String returns only the Proxy's namespace and name, so that formatting cannot leak the cloud-init
// or the credentials.
func (r CreateRequest) String() string {
	return "CreateRequest{" + r.Namespace + "/" + r.ProxyName + "}"
}

// GoString hides cloud-init and credentials from %#v.
func (r CreateRequest) GoString() string { return r.String() }

// State is the lifecycle state of an instance.
type State string

// The states of an instance. Only a Running instance has an address. Stopped and Terminated
// instances still exist, and the operator deletes them. The operator keeps an instance whose state
// is Unknown, and reports it.
const (
	StateProvisioning State = "Provisioning"
	StateRunning      State = "Running"
	StateStopped      State = "Stopped"
	StateTerminated   State = "Terminated"
	// StateDeleting means that a deletion is in progress, so the operator does not request it again.
	StateDeleting State = "Deleting"
	// StateFailed means that the creation failed after the backend had accepted it. Instance.Err
	// gives the cause, and Instance.Left says whether resources remain to be deleted.
	StateFailed  State = "Failed"
	StateUnknown State = "Unknown"
)

// Instance describes one instance as the backend reports it.
type Instance struct {
	ID    string
	State State
	// IP and Port are where clients reach the proxy; both set when State is Running.
	IP   string
	Port int32
	// ExitAddress is the source IP address that crawled sites see. It is empty if the backend does
	// not know the address.
	ExitAddress string
	Marks       Marks
	// Identity is assigned by the backend and never reused. Examples are a UID, a numeric ID, or a
	// PID with its start time.
	Identity string
	// CreatedAt is the creation time that the backend reports. It is zero if the time could not be
	// parsed, and the instance is then treated as recently created.
	CreatedAt time.Time
	// Message gives details about the state. It is deterministic, and contains no secrets or
	// request IDs.
	Message string
	// Err is the cause of StateFailed, with an error class (see Class).
	Err error
	// Left is set with StateFailed if the failed creation left resources behind that Delete has to
	// remove.
	Left bool
	// OnlyLeftovers is set with StateTerminated if the proxy itself has been removed, and only parts
	// remain that are worthless without it, such as a Pod's Secret. The operator deletes those without
	// waiting for a replacement slot.
	OnlyLeftovers bool
}

// Listing is the result of ListByTag.
type Listing struct {
	Instances []Instance
	// Unread names the scopes that could not be read. Each scope is written as one or more
	// consecutive path elements of its instances' IDs, such as "zones/b" or "hosts/h1". Callers
	// must not draw conclusions about instances in these scopes.
	Unread []string
}
