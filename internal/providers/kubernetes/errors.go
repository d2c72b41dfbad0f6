package kubernetes

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
)

// These texts appear in the message when the ResourceQuota admission plugin rejects a request.
// Nothing else distinguishes those rejections from other 403 responses, so this is the only place
// where the provider inspects an error message.
const (
	quotaText = "exceeded quota"
	// newQuotaText is sent until the controller manager has counted the usage of a new quota.
	newQuotaText = "status unknown for quota"
)

// verdict is the classification of a failed request: its error class, an optional reason, and the
// delay before a retry.
type verdict struct {
	class  error
	reason string
	retry  time.Duration
}

// classify maps a failed request to an error class. The first matching row applies.
//
//	failure                             create      get, list*  update, delete
//	the caller's context ended          transient   transient   transient
//	no response                         transient, Unreachable
//	401                                 denied      denied      denied
//	403 with "exceeded quota"           quota       denied      permanent
//	403 with "status unknown for quota" transient   denied      permanent
//	403                                 permanent   denied      permanent
//	404                                 permanent   transient   transient
//	409, 410                            transient   transient   transient
//	429, 408, 5xx                       transient, after the delay that the server asks for
//	any other 4xx                       permanent   permanent   permanent
//
// * The same applies to watch.
//
// A 403 on a creation affects only that Proxy, whether it comes from RBAC or from a webhook. A 403
// on a read means that the operator itself is denied. Callers handle a 404 for the requested Pod or
// Secret themselves, so a 404 that gets here is about something else. On a creation it means that
// the namespace is missing.
func classify(err error) verdict {
	v := verb("")
	if call, ok := errors.AsType[*callError](err); ok {
		v = call.verb
	}
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return verdict{class: provider.ErrTransient}
	}

	var status apierrors.APIStatus
	if !errors.As(err, &status) {
		if _, ok := errors.AsType[*url.Error](err); ok {
			return verdict{class: provider.ErrTransient, reason: provider.ReasonUnreachable}
		}
		return verdict{class: provider.ErrTransient}
	}

	switch code := int(status.Status().Code); {
	case code == http.StatusUnauthorized:
		return verdict{class: provider.ErrDenied}
	case code == http.StatusForbidden && v == verbCreate && strings.Contains(status.Status().Message, quotaText):
		return verdict{class: provider.ErrQuotaExceeded}
	case code == http.StatusForbidden && v == verbCreate && strings.Contains(status.Status().Message, newQuotaText):
		return verdict{class: provider.ErrTransient}
	case code == http.StatusForbidden && (v == verbGet || v == verbList || v == verbWatch):
		return verdict{class: provider.ErrDenied}
	case code == http.StatusNotFound && v != verbCreate,
		code == http.StatusConflict, code == http.StatusGone,
		code == http.StatusRequestTimeout, code == http.StatusTooManyRequests, code >= 500:
		seconds, _ := apierrors.SuggestsClientDelay(err)
		return verdict{class: provider.ErrTransient, retry: time.Duration(seconds) * time.Second}
	case code >= 400:
		return verdict{class: provider.ErrPermanent}
	}
	return verdict{class: provider.ErrTransient}
}

// fail classifies err and wraps it in a provider.Error.
func (p *Provider) fail(op, id string, err error) *provider.Error {
	v := classify(err)
	return provider.Wrap(v.class, op, p.name, id, said(err)).WithReason(v.reason).WithRetryAfter(v.retry)
}

func said(err error) error { return message.Wrap(err.Error(), err) }

// absent reports whether err is a 404 for exactly this object. Any other 404, such as for the namespace
// or from an HTTP gateway that does not know the path, says nothing about whether the object exists.
func absent(err error, resource string, at place) bool {
	var status apierrors.APIStatus
	if !errors.As(err, &status) {
		return false
	}
	s := status.Status()
	return s.Code == http.StatusNotFound && s.Reason == metav1.StatusReasonNotFound &&
		s.Details != nil && s.Details.Kind == resource && s.Details.Name == at.name
}

// refusedForGood reports whether the API server definitely rejected the request, that is, with a
// 4xx status other than 408 and 429.
func refusedForGood(err error) bool {
	var status apierrors.APIStatus
	if !errors.As(err, &status) {
		return false
	}
	code := status.Status().Code
	return code >= 400 && code < 500 && code != http.StatusRequestTimeout && code != http.StatusTooManyRequests
}

// waiting maps the reason of a container's Waiting state to an error class, or to nil if the reason
// is not a failure. A failed image pull is transient whatever the registry said, because the next
// pull may work. An invalid image name is permanent.
func waiting(reason string) (class error) {
	switch reason {
	case "InvalidImageName", "ErrImageNeverPull":
		return provider.ErrPermanent
	case "ErrImagePull", "ImagePullBackOff", "RegistryUnavailable", "ImageInspectError", "SignatureValidationFailed",
		"CrashLoopBackOff":
		return provider.ErrTransient
	}
	return nil
}
