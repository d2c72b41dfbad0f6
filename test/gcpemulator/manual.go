package gcpemulator

import (
	"maps"
	"regexp"
	"time"

	"cloud.google.com/go/compute/apiv1/computepb"
)

var idForm = regexp.MustCompile(`^projects/([^/]+)/zones/([^/]+)/instances/([^/]+)$`)

// ID returns the path of an instance, which identifies it in the emulator's methods.
func ID(project, zone, name string) string {
	return "projects/" + project + "/zones/" + zone + "/instances/" + name
}

// Place adds a running instance with these labels and a boot disk under id, without an API call,
// and returns its number. It panics if the ID is in use or has an unknown project or zone, because
// that is a mistake in the test.
func (e *Emulator) Place(id string, labels map[string]string) (number uint64) {
	e.locked(func(now time.Time) {
		m := idForm.FindStringSubmatch(id)
		if m == nil || e.opts.Zones[m[2]] == "" || e.must(m[1]).instances[m[2]+"/"+m[3]] != nil {
			panic("gcpemulator: Place: " + id + " is outside of the emulator or in use")
		}

		c := &call{Emulator: e, projectID: m[1], project: e.must(m[1]), zone: m[2], now: now}
		in := &instance{project: c.project, zone: c.zone, name: m[3], cpus: 1, pb: &computepb.Instance{
			Name: &m[3], Labels: maps.Clone(labels), MachineType: new("zones/" + c.zone + "/machineTypes/e2-micro"),
			Disks: []*computepb.AttachedDisk{{
				Boot: new(true), AutoDelete: new(true), InitializeParams: &computepb.AttachedDiskInitializeParams{},
			}},
			NetworkInterfaces: []*computepb.NetworkInterface{{AccessConfigs: []*computepb.AccessConfig{{}}}},
		}}
		c.fillInstance(in)
		c.giveAddresses(in)
		c.project.instances[in.key()] = in
		c.addDisks(in)

		in.visible, in.visibleAt = true, now
		e.run(in, now)
		number = in.pb.GetId()
	})
	return number
}

// change runs f on the instance of that ID, visible or not, and reports whether there is one.
func (e *Emulator) change(id string, f func(in *instance, now time.Time)) (found bool) {
	e.locked(func(now time.Time) {
		m := idForm.FindStringSubmatch(id)
		if m == nil || e.projects[m[1]] == nil {
			return
		}
		if in := e.projects[m[1]].instances[m[2]+"/"+m[3]]; in != nil {
			f(in, now)
			found = true
		}
	})
	return found
}

// SetStatus sets any status, even one that the API does not have. The status lasts until something
// else changes it.
func (e *Emulator) SetStatus(id, status string) bool {
	return e.change(id, func(in *instance, now time.Time) {
		if status == statusRunning {
			e.run(in, now)
			return
		}
		e.setStatus(in, status)
	})
}

// Stop shuts the instance off as instances.stop does: STOPPING, then TERMINATED.
func (e *Emulator) Stop(id string) bool {
	return e.change(id, func(in *instance, now time.Time) { e.shutOff(in, now) })
}

func (e *Emulator) shutOff(in *instance, now time.Time) {
	e.setStatus(in, statusStopping)
	generation := in.generation
	e.after(now, e.opts.Delays.Stop, func(at time.Time) {
		if in.generation == generation {
			e.setStatus(in, statusTerminated)
			in.pb.LastStopTimestamp = new(stamp(at))
		}
	})
}

// Start boots a stopped instance again, with a different external address.
func (e *Emulator) Start(id string) bool {
	return e.change(id, func(in *instance, now time.Time) {
		e.readdress(in)
		e.start(in, now)
	})
}

func (e *Emulator) readdress(in *instance) {
	if in.externalIP == "" {
		return
	}
	if next, ok := e.takeExternalIP(); ok {
		e.release(in.externalIP)
		in.externalIP = next
	}
}

// Preempt preempts a spot instance. It becomes STOPPING and then TERMINATED, and a system operation
// records the event: https://cloud.google.com/compute/docs/instances/create-use-spot#detect-preemption
func (e *Emulator) Preempt(id string) bool {
	return e.change(id, func(in *instance, now time.Time) {
		e.systemEvent(in, now, "compute.instances.preempted", "Instance was preempted.")
		e.shutOff(in, now)
	})
}

// Reboot simulates a host error. The instance restarts automatically after a while, and keeps its
// number: https://cloud.google.com/compute/docs/instances/host-maintenance-overview#hosterror
func (e *Emulator) Reboot(id string) bool {
	return e.change(id, func(in *instance, now time.Time) {
		e.systemEvent(in, now, "compute.instances.hostError", "Instance terminated by Compute Engine.")
		e.setStatus(in, statusTerminated)
		e.start(in, now)
		e.systemEvent(in, now, "compute.instances.automaticRestart", "Instance automatically restarted.")
	})
}

func (e *Emulator) systemEvent(in *instance, now time.Time, kind, message string) {
	op := e.newOperation(in.project, now, "systemevent", kind, "zones/"+in.zone, in.pb.GetSelfLink(), in.pb.GetId())
	op.pb.User, op.pb.StatusMessage = new("system"), new(message)
	op.end(now, nil)
}

// SetAccessConfigs replaces the access configs, which hold the external addresses, of the instance's
// interface. Without arguments, the list is empty. A config without natIP has no address.
func (e *Emulator) SetAccessConfigs(id string, configs ...*computepb.AccessConfig) bool {
	return e.change(id, func(in *instance, _ time.Time) { in.accessesSet, in.accesses = true, configs })
}

// Vanish removes the instance and its disks, as a user of the cloud console would.
func (e *Emulator) Vanish(id string) bool {
	return e.change(id, func(in *instance, now time.Time) { e.dropAll(in, now) })
}

// LoseMain removes the instance and leaves its disks.
func (e *Emulator) LoseMain(id string) bool {
	return e.change(id, func(in *instance, now time.Time) { e.drop(in, now) })
}
