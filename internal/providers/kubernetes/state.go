package kubernetes

import (
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
)

// condition is the instance state that stateOf derives from a Pod's status.
type condition struct {
	state   provider.State
	message string
	// class is the error class if state is StateFailed.
	class error
}

// stateOf maps a Pod's status to an instance state. The first matching row applies:
//
//	being deleted                                   Deleting
//	Succeeded, Failed (evicted, out of resources)   Terminated: it does not come back
//	phase Unknown or unrecognized, node lost        Unknown: it may still serve, and may come back
//	image error, crash loop                         Failed
//	ready, with an address                          Running
//	started earlier but not ready                   Unknown: the kubelet is restarting it, or its node is unreachable
//	anything else (unscheduled, pulling, starting)  Provisioning
//
// A Pod that has already run must never be reported as Provisioning, because instances that provision
// for too long are deleted, and a short outage does not justify that. An address is reported only while
// the Pod is ready, so that a stale address, which another Pod may have taken over, is never handed out.
func stateOf(pod *corev1.Pod) condition {
	status := &pod.Status
	if pod.DeletionTimestamp != nil {
		return condition{state: provider.StateDeleting, message: ofReason("", status.Reason, "")}
	}

	switch status.Phase {
	case corev1.PodSucceeded:
		return condition{state: provider.StateTerminated, message: "the proxy container exited"}
	case corev1.PodFailed:
		reason, message := status.Reason, status.Message
		if c := find(status, corev1.DisruptionTarget); reason == "" && c != nil && c.Status == corev1.ConditionTrue {
			reason, message = c.Reason, c.Message
		}
		return condition{state: provider.StateTerminated, message: ofReason("the Pod has failed", reason, message)}
	case corev1.PodPending, corev1.PodRunning, "":
	default:
		return condition{
			state:   provider.StateUnknown,
			message: ofReason("the Pod's phase is "+string(status.Phase), status.Reason, status.Message),
		}
	}

	if status.Reason == "NodeLost" {
		return condition{
			state:   provider.StateUnknown,
			message: ofReason("the Pod's node is lost", status.Reason, status.Message),
		}
	}

	squid := containerOf(status)
	if squid != nil && squid.State.Waiting != nil {
		if class := waiting(squid.State.Waiting.Reason); class != nil {
			return condition{state: provider.StateFailed, class: class, message: whyWaiting(squid)}
		}
	}

	ready := find(status, corev1.PodReady)
	switch {
	case ready != nil && ready.Status == corev1.ConditionTrue && status.PodIP != "" && portOf(pod) != 0:
		return condition{state: provider.StateRunning}
	case squid != nil && wasUp(squid):
		reason := ""
		if ready != nil {
			reason = ready.Reason
		}
		return condition{state: provider.StateUnknown, message: ofReason("the Pod is no longer ready", reason, "")}
	}
	return condition{state: provider.StateProvisioning, message: whyNotYet(status, squid)}
}

// wasUp reports whether the container has run before: it has passed its startup probe, terminated
// or been restarted.
func wasUp(squid *corev1.ContainerStatus) bool {
	return squid.RestartCount > 0 || squid.Started != nil && *squid.Started ||
		squid.State.Terminated != nil || squid.LastTerminationState.Terminated != nil
}

// whyWaiting returns the status message for a container that fails to start.
func whyWaiting(squid *corev1.ContainerStatus) string {
	w := squid.State.Waiting
	last := squid.LastTerminationState.Terminated
	if w.Reason == "CrashLoopBackOff" && last != nil {
		// The kubelet's own message is not used, because it contains the back-off delay, which
		// keeps changing.
		return ofReason(fmt.Sprintf("the proxy container keeps exiting, most recently with exit code %d",
			last.ExitCode), w.Reason, last.Reason)
	}
	return ofReason("", w.Reason, w.Message)
}

func whyNotYet(status *corev1.PodStatus, squid *corev1.ContainerStatus) string {
	if c := find(status, corev1.PodScheduled); c != nil && c.Status == corev1.ConditionFalse {
		return ofReason("the Pod cannot be scheduled", c.Reason, c.Message)
	}
	if squid != nil && squid.State.Waiting != nil {
		return ofReason("", squid.State.Waiting.Reason, squid.State.Waiting.Message)
	}
	return ""
}

// ofReason joins the non-empty parts of a status message with colons and sanitizes the result.
func ofReason(what, reason, detail string) string {
	var said []string
	for _, s := range []string{what, reason, detail} {
		if s != "" {
			said = append(said, s)
		}
	}
	return message.Clean(strings.Join(said, ": "))
}

func find(status *corev1.PodStatus, typ corev1.PodConditionType) *corev1.PodCondition {
	for i := range status.Conditions {
		if status.Conditions[i].Type == typ {
			return &status.Conditions[i]
		}
	}
	return nil
}

// containerOf returns the status of the Squid container. It searches by name, because sidecars may
// have been injected.
func containerOf(status *corev1.PodStatus) *corev1.ContainerStatus {
	for i := range status.ContainerStatuses {
		if status.ContainerStatuses[i].Name == container {
			return &status.ContainerStatuses[i]
		}
	}
	return nil
}
