package crash

import (
	"context"
	"errors"
	"fmt"
	"net"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/libvirttest"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/session"
)

// mutating lists the calls that are effects. The first call of a creation is named "create", and
// the first of a deletion "delete", because flows wait for those names.
var mutating = map[string]struct {
	name, op string
	makes    bool
}{
	"DomainDefineXMLFlags":  {"create", providertest.OpCreate, true},
	"StorageVolCreateXML":   {"make volume", providertest.OpCreate, true},
	"StorageVolUpload":      {"fill volume", providertest.OpCreate, false},
	"DomainCreateWithFlags": {"start", providertest.OpCreate, false},
	"DomainDestroyFlags":    {"delete", providertest.OpDelete, false},
	"StorageVolDelete":      {"remove volume", providertest.OpDelete, false},
	"DomainUndefineFlags":   {"undefine", providertest.OpDelete, false},
}

var errLost = errors.New("the answer is lost")

// process is an operator process with its provider. The calls of a dead or deposed process are lost.
type process struct {
	provider.Provider
	kvm *kvm.Provider
	c   *hypervisors

	// These fields are guarded by c.mu.
	panicked any  // the panic that ended it
	awake    bool // it continues although another process has taken over
	op       string
	ref      provider.Ref
	// fails counts down to the call that gets the fault. The hook is asked about a mutating call,
	// and a read fails.
	fails int
	fault providertest.Fault
}

// speak returns the function that opens a session with a host's daemon.
func (e *process) speak(host string) func(net.Conn) (session.API, error) {
	d := e.c.daemons[host]
	wire := &libvirttest.Wire{}
	wire.Add(libvirttest.All, func(call string, do func() error) error { return e.deliver(host, call, do) })
	speak := wire.Speak(func(c net.Conn) (session.API, error) {
		api, err := d.Speak(c)
		if d.real {
			return api, err
		}
		return &daemonSide{api, d}, err
	})

	return func(c net.Conn) (session.API, error) {
		api, err := speak(c)
		return &clientSide{api, d}, err
	}
}

// deliver passes a call to the daemon, as an effect if it is a mutating one.
func (e *process) deliver(host, call string, do func() error) (err error) {
	defer func() {
		if panicked := recover(); panicked != nil {
			if _, ok := panicked.(died); !ok {
				panicked = fmt.Sprintf("%v\n%s", panicked, debug.Stack())
			}
			e.c.mu.Lock()
			e.panicked = panicked
			e.c.mu.Unlock()
			err = errLost
		}
	}()

	if e.lost(host) {
		return errLost
	}

	if m, ok := mutating[call]; ok {
		err = e.c.w.effect(m.name, func() error { return e.send(host, call, do) })
		e.c.checkInstances()
	} else if err = e.failing(host); err == nil {
		e.c.settle()
		err = do()
	}

	e.pause()
	return err
}

// checkInstances runs after each effect. There must never be two instances. Unless the hosts have
// been disturbed, there must also be no volumes without the domain that names their owner.
func (c *hypervisors) checkInstances() {
	all := c.Instances()
	c.w.maxVisible = max(c.w.maxVisible, len(all))
	for _, i := range all {
		if i.Parts[0] != partDomain && !c.disturbed && c.w.falseClaim == nil {
			c.w.falseClaim = fmt.Errorf("volumes without a domain: %v", i)
		}
	}
}

// guardOtherAttempts returns a function that checks that a call for ref's attempt has changed no
// other attempt.
func (c *hypervisors) guardOtherAttempts(ref provider.Ref) (check func()) {
	before := c.otherAttempts(ref)
	return func() {
		if after := c.otherAttempts(ref); after != before && c.w.falseClaim == nil {
			c.w.falseClaim = fmt.Errorf("a call for attempt %d made of %s\n%s", ref.Attempt, before, after)
		}
	}
}

// otherAttempts describes all domains and volumes that do not belong to ref's attempt.
func (c *hypervisors) otherAttempts(ref provider.Ref) (all string) {
	for _, host := range []string{hostA, hostB} {
		for _, dom := range c.daemons[host].Domains() {
			if r := recordIn(dom); r.Attempt != fmt.Sprint(ref.Attempt) {
				all += fmt.Sprintln(host, dom.UUID, r.Attempt, dom.State)
			}
		}
		for _, v := range c.daemons[host].Volumes() {
			if part := strings.SplitN(v, ".", 5); len(part) == 5 && part[2] != fmt.Sprint(ref.Attempt) {
				all += fmt.Sprintln(host, v)
			}
		}
	}
	return all
}

func (e *process) lost(host string) bool {
	e.c.mu.Lock()
	defer e.c.mu.Unlock()
	return e.panicked != nil || e.c.current != e && !e.awake || e.c.unreachable[host]
}

// failing returns the error for a read-only call, which is usually nil. A list reads the hosts
// concurrently, so only hostA fails in it.
func (e *process) failing(host string) error {
	e.c.mu.Lock()
	defer e.c.mu.Unlock()
	if e.fails == 0 || e.op == "" || mutates(e.op) || e.op == providertest.OpList && host != hostA {
		return nil
	}
	if e.fails--; e.fails == 0 {
		return refusalOf(e.fault)
	}
	return nil
}

func mutates(op string) bool { return op == providertest.OpCreate || op == providertest.OpDelete }

// send passes a mutating call to the daemon, with its fault.
func (e *process) send(host, call string, do func() error) error {
	c, m := e.c, mutating[call]
	c.settle()
	c.deliverBeforeEffect()

	f, d, now := e.nextFault(), c.daemons[host], c.w.clock.Now()
	what := fmt.Sprintf("%s %s attempt %d", host, call, e.ref.Attempt)
	err := errLost
	defer c.guardOtherAttempts(e.ref)()

	switch {
	case f.ArriveAfter > 0:
		c.mu.Lock()
		c.late = append(c.late, &arrival{due: now.Add(f.ArriveAfter), before: c.amid, what: what, op: m.op, ref: e.ref, makes: m.makes, do: do})
		c.mu.Unlock()
	case f.Applied:
		_ = do()
	case f.Err != nil:
		err = refusalOf(f)
	default:
		d.mu.Lock()
		d.failStart, d.torn = f.FailLate != nil, f.LeaveParts
		d.mu.Unlock()
		err = do()
		d.mu.Lock()
		d.failStart, d.torn = false, false
		d.mu.Unlock()
	}

	c.settle()
	c.logCall(now, what, err)
	return err
}

// nextFault returns the fault for a mutating call.
func (e *process) nextFault() providertest.Fault {
	w := e.c.w
	if w.dyingUnanswered() {
		return w.fault(e.op, e.ref)
	}
	if !e.c.randomCall {
		return providertest.Fault{}
	}
	if e.fails--; e.fails != 0 {
		return providertest.Fault{}
	}
	return e.c.hook(e.op, e.ref)
}

// stall says when a process is paused, and when it resumes.
type stall struct {
	// calls counts the calls of creations and deletions so far. The start of each also counts as one.
	calls int
	at    int // the index of the call after which it pauses
	until func(w *world, begin time.Time, attempt int64) bool
	done  bool
}

// pause lets another process take over and the flow continue, either before a creation or deletion
// or after the response to one of its calls. This process then resumes, unaware of the takeover.
func (e *process) pause() {
	c := e.c
	if c.stall == nil || !mutates(e.op) {
		return
	}
	if c.stall.calls++; c.stall.done || c.stall.calls-1 != c.stall.at {
		return
	}

	c.stall.done, c.disturbed, e.awake = true, true, true
	c.callLog = append(c.callLog, "paused")
	c.w.restart()
	for begin, n := c.w.clock.Now(), 0; n < maxPasses && !c.w.flowDone() && !c.stall.until(c.w, begin, e.ref.Attempt); n++ {
		c.w.advance()
	}
	c.callLog = append(c.callLog, "awake")
}

// begin records the operation that the process starts. The returned function clears it, and panics
// if the process was killed during it.
func (e *process) begin(op string, ref provider.Ref) func() {
	c := e.c
	var f providertest.Fault
	fails := 0
	if c.randomCall {
		fails = 1 + c.w.random.IntN(5)
		if !mutates(op) {
			f = c.hook(op, ref)
		}
	}
	if !mutates(op) && f.Err == nil {
		fails = 0
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	e.op, e.ref, e.fault, e.fails = op, ref, f, fails

	return func() {
		c.mu.Lock()
		panicked := e.panicked
		e.op = ""
		c.mu.Unlock()
		if panicked != nil {
			panic(panicked)
		}
	}
}

func (e *process) Create(ctx context.Context, req provider.CreateRequest, ref provider.Ref) error {
	defer e.begin(providertest.OpCreate, ref)()
	e.pause()
	return e.Provider.Create(ctx, req, ref)
}

// Delete checks that the provider does not report a complete deletion while the domain exists.
// Volumes are not checked, because one may have been created by a late call.
func (e *process) Delete(ctx context.Context, ref provider.Ref) error {
	defer e.begin(providertest.OpDelete, ref)()
	e.pause()

	err := e.Provider.Delete(ctx, ref)
	if c := e.c; err == nil && !e.awake && c.w.falseClaim == nil {
		for _, i := range c.Instances() {
			if i.ID == ref.ID && i.Marks.Attempt == ref.Attempt && i.Parts[0] == partDomain {
				c.w.falseClaim = fmt.Errorf("%s attempt %d is said to be gone, but there is %v", ref.ID, ref.Attempt, i)
			}
		}
	}
	return err
}

func (e *process) ListByTag(ctx context.Context) (provider.Listing, error) {
	defer e.begin(providertest.OpList, provider.Ref{})()
	return e.Provider.ListByTag(ctx)
}

// Get checks that the provider does not confirm the absence of an instance that exists or can still
// be created.
func (e *process) Get(ctx context.Context, ref provider.Ref) (*provider.Instance, error) {
	defer e.begin(providertest.OpGet, ref)()
	inst, err := e.Provider.Get(ctx, ref)
	if w := e.c.w; errors.Is(err, provider.ErrNotFound) && w.falseClaim == nil {
		if there := e.c.existingOrInFlight(ref); there != "" {
			w.falseClaim = fmt.Errorf("%s attempt %d is said not to be there, but there is %s", ref.ID, ref.Attempt, there)
		}
	}
	return inst, err
}

// existingOrInFlight describes what exists of an attempt, or a call in flight that would create
// some of it. It returns "" if there is neither.
func (c *hypervisors) existingOrInFlight(ref provider.Ref) string {
	for _, i := range c.Instances() {
		if i.ID == ref.ID && i.Marks.Attempt == ref.Attempt {
			return i.String()
		}
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.IndexFunc(c.late, func(a *arrival) bool { return a.makes && a.ref.ID == ref.ID && a.ref.Attempt == ref.Attempt }); i >= 0 {
		return "a call on its way: " + c.late[i].what
	}
	return ""
}
