package proxy

import (
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

const causeSeparator = "; likely cause: "

// advice holds the troubleshooting hints for one provider type, which are added to the message of a failed health probe.
type advice struct {
	// unanswered is the likely cause when the proxy answers no packets. log tells the user where to find the proxy's startup log.
	unanswered, log string
	// installs is true if cloud-init installs the proxy software after the instance has booted.
	installs bool
}

func adviceFor(providerType string) advice {
	vm := advice{log: cloudInitLog(providerType), installs: true}
	switch providerType {
	case "local":
		return advice{unanswered: "this host's firewall drops the packets, or the process hangs", log: "the proxy's log in the provider's stateDir"}
	case "kubernetes":
		return advice{unanswered: "a NetworkPolicy drops the packets; check that it admits the operator's Pod", log: "the log of the proxy's Pod"}
	case "aws", "digitalocean", "gcp", "hetzner":
		vm.unanswered = "a firewall drops the packets; check that the provider's firewall.sourceRanges, or your own firewall, " +
			"admits the operator's public address to the proxy's port"
	default:
		vm.unanswered = "a firewall drops the packets, or the operator has no route to the VM's network"
	}
	return vm
}

// cloudInitLog returns instructions for reading cloud-init's output without SSH, because the firewalls that the operator manages block
// SSH.
func cloudInitLog(providerType string) string {
	const file = "/var/log/cloud-init-output.log"
	how := file + " on the VM"
	switch providerType {
	case "aws":
		how = "the VM's console output with aws ec2 get-console-output --latest"
	case "gcp":
		how = "the VM's console output with gcloud compute instances get-serial-port-output"
	case "digitalocean":
		how = file + " in the Droplet's Recovery Console, after resetting its root password in the control panel"
	case "hetzner":
		how = file + " in the server's web console, after resetting its root password in the Hetzner Console"
	case "kvm":
		how = "the VM's console with virsh console, or " + file + " with virt-cat"
	}
	return how + " (see docs/providers/cloud-init.md#read-the-log)"
}

// likelyCause returns the most likely cause of a probe failure with a troubleshooting hint, or "" if the symptom suggests no cause.
func likelyCause(symptom fleet.Symptom, a advice) string {
	switch {
	case symptom == fleet.SymptomNoAnswer:
		return "no packet was answered, so " + a.unanswered
	case symptom == fleet.SymptomRefused && a.installs:
		return "the proxy is still being installed, or it failed to install or has stopped; if this lasts for minutes, read " + a.log
	case symptom == fleet.SymptomRefused:
		return "the proxy is still starting or has stopped; read " + a.log
	case symptom == fleet.SymptomCertificate && a.installs:
		return "the cloud-init template does not install ${PROXY_TLS_CERT} and ${PROXY_TLS_KEY}, or another server answers at this address"
	case symptom == fleet.SymptomCertificate:
		return "another server answers at this address; read " + a.log
	case symptom == fleet.SymptomNoTLS && a.installs:
		return "the proxy speaks plain HTTP although spec.tls is set, or its TLS setup failed; check the cloud-init template, and read " + a.log
	case symptom == fleet.SymptomNoTLS:
		return "the proxy speaks plain HTTP although spec.tls is set, or its TLS setup failed; read " + a.log
	case symptom == fleet.SymptomCredentials && a.installs:
		return "the VM has other credentials than spec.auth; check that its image or cloud-init template uses ${PROXY_USERNAME} and ${PROXY_PASSWORD}"
	case symptom == fleet.SymptomCredentials:
		return "the proxy has other credentials than spec.auth; read " + a.log
	case symptom == fleet.SymptomForbidden && a.installs:
		return "the proxy's cloud-init template forbids the probe URL; use a URL with a public address"
	case symptom == fleet.SymptomForbidden:
		return "the proxy forbids private addresses or this client; add the probe URL's network to the provider's allowDestinations, " +
			"or the operator's to allowClients, and then replace the proxy"
	}
	return ""
}

// withLikelyCause returns the message of the health verdict v, followed by the likely cause of the failure. A verdict that was restored
// from the status after a restart has no symptom, and its message already includes the cause.
func (ps *pass) withLikelyCause(v fleet.Verdict) string {
	cause := likelyCause(v.Symptom, adviceFor(ps.handle.Type))
	if cause == "" || v.Health != fleet.Unhealthy || v.Held {
		return v.Message
	}
	return v.Message + causeSeparator + cause
}

// hideSecrets redacts secrets from message. A trailing hint from likelyCause is left intact: the hint names files and variables that also
// occur in the cloud-init data, so it would be mistaken for a quotation of that data.
func (ps *pass) hideSecrets(message string) string {
	seen, cause, found := strings.Cut(message, causeSeparator)
	for symptom := fleet.SymptomNoAnswer; found && symptom <= fleet.SymptomForbidden; symptom++ {
		if cause == likelyCause(symptom, adviceFor(ps.handle.Type)) {
			return ps.secrets.Hide(seen) + causeSeparator + cause
		}
	}
	return ps.secrets.Hide(message)
}

// keepProbeFailure copies the last probe failure to status.previousProbeFailure when the instance has lost its address. It must run
// before the Healthy condition is reset.
func (ps *pass) keepProbeFailure(healthy *metav1.Condition) {
	failed := healthy != nil && healthy.Status == metav1.ConditionFalse && healthy.Reason != v1alpha1.ReasonProbesPaused
	if failed && ps.p.Managed() && ps.p.Status.IP == "" {
		ps.p.Status.PreviousProbeFailure = healthy.Message
	}
}

// withPreviousFailure appends the previous instance's probe failure to message, so that the user can still see the failure while the
// Proxy waits for its next instance.
func (ps *pass) withPreviousFailure(message string) string {
	if failure := ps.p.Status.PreviousProbeFailure; failure != "" && ps.p.DeletionTimestamp.IsZero() {
		return message + "; the previous instance failed its probes: " + failure
	}
	return message
}
