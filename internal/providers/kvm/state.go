package kvm

import (
	"fmt"

	"github.com/digitalocean/go-libvirt"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// neverStarted is the shutoff reason of a domain that has not run since the libvirt daemon started,
// such as a newly defined domain.
const neverStarted = int32(libvirt.DomainShutoffUnknown)

// condition is the instance state and message that a libvirt domain state maps to.
type condition struct {
	state   provider.State
	message string
	class   error // the error class, set only for StateFailed
}

// stateOf maps a domain's libvirt state to an instance state:
//
//	running, blocked                        Running (the caller also requires an IP address)
//	paused: I/O error, crashed, watchdog    Stopped, because the domain does not resume without manual action
//	paused: starting up                     Provisioning
//	paused for any other reason, shutting down, suspended, no state, or an unrecognized state
//	                                        Unknown: the instance is kept, because it may recover or the state may be intended
//	off: failed to start                    Failed, with resources left to delete
//	off for any other reason, crashed       Stopped
//
// Get, not stateOf, handles a domain that is off because it has not been started yet.
func stateOf(p power) condition {
	switch p.state {
	case libvirt.DomainRunning, libvirt.DomainBlocked:
		return condition{state: provider.StateRunning}
	case libvirt.DomainPaused:
		return paused(libvirt.DomainPausedReason(p.reason))
	case libvirt.DomainShutdown:
		return condition{state: provider.StateUnknown, message: "the domain is shutting down"}
	case libvirt.DomainShutoff:
		return off(libvirt.DomainShutoffReason(p.reason))
	case libvirt.DomainCrashed:
		return condition{state: provider.StateStopped, message: "the domain has crashed"}
	case libvirt.DomainPmsuspended:
		return condition{state: provider.StateUnknown, message: "the guest has suspended itself"}
	case libvirt.DomainNostate:
		return condition{state: provider.StateUnknown, message: "the domain has no state"}
	}
	return condition{state: provider.StateUnknown, message: fmt.Sprintf("the domain is in state %d", p.state)}
}

func paused(reason libvirt.DomainPausedReason) condition {
	switch reason {
	case libvirt.DomainPausedIoerror:
		return condition{
			state:   provider.StateStopped,
			message: "the domain is paused by an I/O error; the pool may be full",
		}
	case libvirt.DomainPausedCrashed:
		return condition{state: provider.StateStopped, message: "the guest has crashed"}
	case libvirt.DomainPausedWatchdog:
		return condition{state: provider.StateStopped, message: "the domain is paused by its watchdog"}
	case libvirt.DomainPausedStartingUp:
		return condition{state: provider.StateProvisioning, message: "the domain is starting"}
	case libvirt.DomainPausedUser:
		return condition{state: provider.StateUnknown, message: "the domain was paused by a user"}
	default:
		return condition{state: provider.StateUnknown, message: fmt.Sprintf("the domain is paused (reason %d)", reason)}
	}
}

func off(reason libvirt.DomainShutoffReason) condition {
	stopped := func(message string) condition { return condition{state: provider.StateStopped, message: message} }
	switch reason {
	case libvirt.DomainShutoffShutdown:
		return stopped("the guest has shut down")
	case libvirt.DomainShutoffDestroyed:
		return stopped("the domain was powered off")
	case libvirt.DomainShutoffCrashed:
		return stopped("the domain has crashed")
	case libvirt.DomainShutoffSaved:
		return stopped("the domain was saved and powered off")
	case libvirt.DomainShutoffFailed:
		return condition{state: provider.StateFailed, class: provider.ErrTransient, message: "the domain did not start"}
	case libvirt.DomainShutoffUnknown:
		return stopped("the domain is off, probably because its host restarted")
	default:
		return stopped(fmt.Sprintf("the domain is off (reason %d)", reason))
	}
}
