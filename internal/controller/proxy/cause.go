package proxy

import (
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/catalog"
)

const causeSeparator = "; likely cause: "

// likelyCause returns the most likely cause of a probe failure with a troubleshooting hint, or ""
// if the symptom suggests no cause.
func likelyCause(symptom fleet.Symptom, providerType catalog.Type) string {
	causes := providerType.Causes
	installs := providerType.Instance == catalog.VM // Cloud-init installs the proxy after the boot.
	switch {
	case symptom == fleet.SymptomNoAnswer:
		return "no packet was answered, so " + causes.Unanswered
	case symptom == fleet.SymptomRefused && installs:
		return "the proxy is still being installed, or it failed to install or has stopped; if this lasts for minutes, read " + causes.Log
	case symptom == fleet.SymptomRefused:
		return "the proxy is still starting or has stopped; read " + causes.Log
	case symptom == fleet.SymptomCertificate && installs:
		return "the cloud-init template does not install ${PROXY_TLS_CERT} and ${PROXY_TLS_KEY}, or another server answers at this address"
	case symptom == fleet.SymptomCertificate:
		return "another server answers at this address; read " + causes.Log
	case symptom == fleet.SymptomNoTLS && installs:
		return "the proxy speaks plain HTTP although spec.tls is set, or its TLS setup failed; check the cloud-init template, and read " + causes.Log
	case symptom == fleet.SymptomNoTLS:
		return "the proxy speaks plain HTTP although spec.tls is set, or its TLS setup failed; read " + causes.Log
	case symptom == fleet.SymptomCredentials && installs:
		return "the VM has other credentials than spec.auth; check that its image or cloud-init template uses ${PROXY_USERNAME} and ${PROXY_PASSWORD}"
	case symptom == fleet.SymptomCredentials:
		return "the proxy has other credentials than spec.auth; read " + causes.Log
	case symptom == fleet.SymptomForbidden && installs:
		return "the proxy's cloud-init template forbids the probe URL; use a URL with a public address"
	case symptom == fleet.SymptomForbidden:
		return "the proxy forbids private addresses or this client; add the probe URL's network to the provider's allowDestinations, " +
			"or the operator's to allowClients, and then replace the proxy"
	}
	return ""
}

// withLikelyCause returns the message of the health verdict v, followed by the likely cause of the
// failure. A verdict that was restored from the status after a restart has no symptom, and its
// message already includes the cause.
func (ps *pass) withLikelyCause(v fleet.Verdict) string {
	cause := likelyCause(v.Symptom, catalog.Lookup(ps.handle.Type))
	if cause == "" || v.Health != fleet.Unhealthy || v.Held {
		return v.Message
	}
	return v.Message + causeSeparator + cause
}

// hideSecrets redacts secrets from message. A trailing hint from likelyCause is left intact: the
// hint names files and variables that also occur in the cloud-init data, so it would be mistaken
// for a quotation of that data.
func (ps *pass) hideSecrets(message string) string {
	seen, cause, found := strings.Cut(message, causeSeparator)
	for symptom := fleet.SymptomNoAnswer; found && symptom <= fleet.SymptomForbidden; symptom++ {
		if cause == likelyCause(symptom, catalog.Lookup(ps.handle.Type)) {
			return ps.secrets.Hide(seen) + causeSeparator + cause
		}
	}
	return ps.secrets.Hide(message)
}

// keepProbeFailure copies the last probe failure to status.previousProbeFailure when the instance
// has lost its address. It must run before the Healthy condition is reset.
func (ps *pass) keepProbeFailure(healthy *metav1.Condition) {
	failed := healthy != nil && healthy.Status == metav1.ConditionFalse && healthy.Reason != v1alpha1.ReasonProbesPaused
	if failed && ps.p.Managed() && ps.p.Status.IP == "" {
		ps.p.Status.PreviousProbeFailure = healthy.Message
	}
}

// withPreviousFailure appends the previous instance's probe failure to message, so that the user
// can still see the failure while the Proxy waits for its next instance.
func (ps *pass) withPreviousFailure(message string) string {
	if failure := ps.p.Status.PreviousProbeFailure; failure != "" && ps.p.DeletionTimestamp.IsZero() {
		return message + "; the previous instance failed its probes: " + failure
	}
	return message
}
