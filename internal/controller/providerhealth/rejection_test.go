package providerhealth_test

import (
	"slices"
	"strings"
	"testing"

	registrationv1 "k8s.io/api/admissionregistration/v1"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/admissionpolicy"
)

func TestARejectedWriteCausesAnEvent(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	b := newBackend(up("a"))
	x.entry("cloud", "1", b)
	x.start(t.Context())
	x.shows("cloud", "True TargetsReady 1/1")
	reported := func(write string) func() bool {
		return func() bool {
			return slices.ContainsFunc(x.events.take(), func(line string) bool {
				return strings.HasPrefix(line, "Warning WriteRejected "+write) &&
					strings.Contains(line, admissionpolicy.Message)
			})
		}
	}

	allow := admissionpolicy.Deny(t, x.client, x.id, registrationv1.Update, "providerhealths/status")
	b.answers(down("a", provider.CheckTimeout, ""))
	x.round()
	x.until("the status is reported as rejected", reported("writing the status"))

	allow()
	x.round()
	x.shows("cloud", "False Timeout 0/1")

	admissionpolicy.Deny(t, x.client, x.id, registrationv1.Delete, "providerhealths")
	x.set.remove(x.name("cloud"))
	x.m.Refresh()
	x.until("the deletion is reported as rejected", reported("deleting"))
}
