package gc

import (
	"context"
	"fmt"
	"regexp"
	"strconv"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// The RBAC permission that the collector needs to read the approval annotation.
//
// +kubebuilder:rbac:groups=crawl.example.com,resources=providerhealths,verbs=get

// AnnotationApprove is the annotation on a provider's ProviderHealth that approves deleting a set of
// orphans that the circuit breaker has blocked. Its value must be exactly the 16-digit hex digest that
// the breaker published. It is read from the API server whenever the breaker would block. A leftover
// annotation is harmless, because the instances that it identifies cannot exist again.
const AnnotationApprove = v1alpha1.Group + "/gc-approve"

// maxQuoted is how many bytes of an invalid annotation value are logged.
const maxQuoted = 64

var digestForm = regexp.MustCompile(`^[0-9a-f]{16}$`)

// health reads the metadata of a provider's ProviderHealth. It returns nil if the object does not exist
// or cannot be read, in which case no annotation approves anything. It blocks for at most CallTimeout.
func (c *Collector) health(ctx context.Context, name string, m *memory) *metav1.PartialObjectMetadata {
	limited, cancel := context.WithTimeout(ctx, c.o.CallTimeout)
	defer cancel()

	h := &metav1.PartialObjectMetadata{}
	h.SetGroupVersionKind(v1alpha1.GroupVersion().WithKind("ProviderHealth"))
	err := c.o.Live.Get(limited, types.NamespacedName{Name: name}, h)
	switch {
	case err == nil:
		return h
	case apierrors.IsNotFound(err), meta.IsNoMatchError(err):
		m.tell(ctx, "")
	default:
		m.tell(ctx, "could not read the ProviderHealth, so its gc-approve annotation is ignored",
			"provider", name, "error", err.Error())
	}
	return nil
}

// approves reports whether the approval annotation on h equals the digest sum. h may be nil. Any
// other annotation value is logged once.
func (c *Collector) approves(ctx context.Context, h *metav1.PartialObjectMetadata, sum string, m *memory) bool {
	if h == nil {
		return false
	}

	value, set := h.Annotations[AnnotationApprove]
	switch {
	case !set:
		m.tell(ctx, "")
	case !digestForm.MatchString(value):
		m.tell(ctx, "WARNING: ignoring the gc-approve annotation because it is not a digest; use the 16 hex digits from the OrphanBreakerOpen Event",
			"provider", h.Name, "annotation", AnnotationApprove, "value", quoted(value))
	case value != sum:
		m.tell(ctx, "ignoring the gc-approve annotation because the set of orphans has changed; review them and approve the new digest",
			"provider", h.Name, "annotation", AnnotationApprove, "approved", value, "digest", sum)
	default:
		m.tell(ctx, "")
		return true
	}
	return false
}

// quoted truncates and quotes value for a log line.
func quoted(value string) string {
	if len(value) > maxQuoted {
		return strconv.Quote(value[:maxQuoted]) + "…"
	}
	return strconv.Quote(value)
}

// tell logs a problem with an approval, unless it is the same as in the previous call. An empty
// text means that there is no problem.
func (m *memory) tell(ctx context.Context, text string, about ...any) {
	now := fmt.Sprintf("%s %q", text, about)
	if m.said == now {
		return
	}
	m.said = now
	if text != "" {
		ctrl.LoggerFrom(ctx).Info(text, about...)
	}
}
