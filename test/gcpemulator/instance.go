package gcpemulator

import (
	"strconv"
	"time"

	"cloud.google.com/go/compute/apiv1/computepb"
	"google.golang.org/protobuf/proto"
)

// Statuses of instances: https://cloud.google.com/compute/docs/instances/instance-lifecycle
const (
	statusProvisioning = "PROVISIONING"
	statusStaging      = "STAGING"
	statusRunning      = "RUNNING"
	statusPendingStop  = "PENDING_STOP"
	statusStopping     = "STOPPING"
	statusTerminated   = "TERMINATED"
)

// instance is one virtual machine. A later one with the same name is a different instance.
type instance struct {
	project     *project
	zone        string
	name        string
	pb          *computepb.Instance // what the API returns, except for status and addresses
	cpus        int
	internalIP  string // internal address
	externalIP  string // external address, or "" if none was requested
	status      string
	generation  int // incremented to cancel the status changes that are scheduled
	visible     bool
	visibleAt   time.Time
	goneAt      time.Time
	inserting   *operation
	deletion    *deletion
	accesses    []*computepb.AccessConfig // set by SetAccessConfigs
	accessesSet bool                      // whether SetAccessConfigs was called
}

func (in *instance) key() string { return in.zone + "/" + in.name }

func (in *instance) path() string { return in.project.path("zones", in.zone, "instances", in.name) }

// show returns the instance as the API presents it. An ephemeral external address exists only while
// the instance runs: https://cloud.google.com/compute/docs/ip-addresses#ephemeraladdress
func (in *instance) show() *computepb.Instance {
	pb := proto.CloneOf(in.pb)
	pb.Status = new(in.status)

	for i, nic := range pb.GetNetworkInterfaces() {
		if i > 0 {
			break
		}
		if in.status != statusProvisioning {
			nic.NetworkIP = new(in.internalIP)
		}
		for _, access := range nic.GetAccessConfigs() {
			if in.status == statusRunning && in.externalIP != "" {
				access.NatIP = new(in.externalIP)
			}
		}
		if in.accessesSet {
			nic.AccessConfigs = in.accesses
		}
	}
	return pb
}

// appear makes the instance visible and boots it.
func (e *Emulator) appear(in *instance, at time.Time) {
	if in.project.instances[in.key()] != in {
		return
	}
	in.visible, in.visibleAt = true, at
	e.start(in, at)
}

// start brings the instance from PROVISIONING to RUNNING.
func (e *Emulator) start(in *instance, at time.Time) {
	in.generation++
	generation := in.generation
	in.status = statusProvisioning

	e.after(at, min(e.opts.Delays.Staging, e.boot), func(time.Time) {
		if in.generation == generation {
			in.status = statusStaging
		}
	})
	e.after(at, e.boot, func(at time.Time) {
		if in.generation == generation {
			e.run(in, at)
		}
	})
}

func (e *Emulator) run(in *instance, at time.Time) {
	in.generation++
	in.status = statusRunning
	in.pb.LastStartTimestamp = new(stamp(at))
	if f := e.opts.OnRunning; f != nil {
		vm := in.vm()
		e.notify(func() { f(vm) })
	}
}

// setStatus immediately sets a status other than RUNNING.
func (e *Emulator) setStatus(in *instance, status string) {
	in.generation++
	if f := e.opts.OnGone; f != nil && in.status == statusRunning && status != statusRunning {
		vm := in.vm()
		e.notify(func() { f(vm) })
	}
	in.status = status
}

// drop removes the instance, without its disks.
func (e *Emulator) drop(in *instance, at time.Time) {
	if in.project.instances[in.key()] != in {
		return
	}

	status := in.status
	e.setStatus(in, "")
	in.status = status // a lagging list still shows the last status
	delete(in.project.instances, in.key())
	e.release(in.externalIP)

	if in.visible {
		in.goneAt = at
		in.project.gone = append(in.project.gone, in)
	}

	for _, d := range in.project.disks {
		if d.user == in {
			d.user = nil
		}
	}
}

func (in *instance) vm() VM {
	metadata := map[string]string{}
	for _, item := range in.pb.GetMetadata().GetItems() {
		metadata[item.GetKey()] = item.GetValue()
	}
	return VM{
		Project: in.project.id, Zone: in.zone, Name: in.name, ID: in.pb.GetId(),
		InternalIP: in.internalIP, ExternalIP: in.externalIP, Labels: in.pb.GetLabels(), Metadata: metadata,
	}
}

func hasNumber(id uint64, ref string) bool { return strconv.FormatUint(id, 10) == ref }
