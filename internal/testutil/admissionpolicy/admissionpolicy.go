// Package admissionpolicy makes a real API server reject writes, with a ValidatingAdmissionPolicy.
package admissionpolicy

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	registrationv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/rand"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// Message is part of the reason for each rejection. The reason also has the resourceVersion of the
// stored object, so a controller that writes every new reason to the status never stops writing.
const Message = "changes are frozen"

// Deny rejects one operation on resources of this project, such as "proxies" or "sites/status". It
// applies to the namespaces, and the objects without a namespace, whose names begin with scope. A
// scope can have one policy at a time.
//
// Deny blocks until the policy is active. allow, which also runs at the end of the test, blocks until
// it is no longer.
func Deny(
	t *testing.T, c client.Client, scope string, operation registrationv1.OperationType, resources ...string,
) (allow func()) {
	t.Helper()
	policy := newPolicy(scope, operation, resources)
	binding := &registrationv1.ValidatingAdmissionPolicyBinding{
		Name: policy.Name,
		Spec: registrationv1.ValidatingAdmissionPolicyBindingSpec{
			PolicyName:        policy.Name,
			ValidationActions: []registrationv1.ValidationAction{registrationv1.Deny},
		},
	}

	ctx := context.WithoutCancel(t.Context())
	if err := errors.Join(c.Create(ctx, policy), c.Create(ctx, binding)); err != nil {
		t.Fatal(err)
	}

	isActive := func() bool {
		trial := &corev1.Namespace{Name: scope + "-trial"}
		err := c.Create(ctx, trial, client.DryRunAll)
		return err != nil && strings.Contains(err.Error(), Message)
	}
	allow = sync.OnceFunc(func() {
		if err := errors.Join(c.Delete(ctx, binding), c.Delete(ctx, policy)); err != nil {
			t.Fatal(err)
		}
		eventually.True(t, "the policy is inactive", func() bool { return !isActive() })
	})
	t.Cleanup(allow)

	eventually.True(t, "the policy is active", isActive)
	return allow
}

// newPolicy returns a policy that also rejects new namespaces in the scope, so that a dry run can
// show whether it is active.
func newPolicy(
	scope string, operation registrationv1.OperationType, resources []string,
) *registrationv1.ValidatingAdmissionPolicy {
	return &registrationv1.ValidatingAdmissionPolicy{
		Name: "freeze-" + rand.String(8),
		Spec: registrationv1.ValidatingAdmissionPolicySpec{
			MatchConstraints: &registrationv1.MatchResources{
				ResourceRules: []registrationv1.NamedRuleWithOperations{
					rule(operation, v1alpha1.Group, resources...),
					rule(registrationv1.Create, corev1.GroupName, "namespaces"),
				},
			},
			Validations: []registrationv1.Validation{{
				Expression: fmt.Sprintf("!request.?namespace.or(request.?name).orValue('').startsWith(%q)", scope),
				MessageExpression: fmt.Sprintf(
					"'%s at version ' + (oldObject == null ? '0' : string(oldObject.metadata.resourceVersion))", Message),
			}},
		},
	}
}

func rule(
	operation registrationv1.OperationType, group string, resources ...string,
) (r registrationv1.NamedRuleWithOperations) {
	r.Operations = []registrationv1.OperationType{operation}
	r.APIGroups, r.APIVersions, r.Resources = []string{group}, []string{"*"}, resources
	return r
}
