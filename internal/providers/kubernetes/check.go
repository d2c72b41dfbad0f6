package kubernetes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/version"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
)

// target is the backend name in health statuses. The API server is this provider's only failure domain.
const target = "apiserver"

// maxDetail is the maximum length, in bytes, of a value in the health status details.
const maxDetail = 256

var _ provider.Targeter = (*Provider)(nil)

// Target returns the same backend name for every instance, because all instances depend on one API server.
func (p *Provider) Target(provider.Ref) string { return target }

// Check reads the API server's version. In each configured namespace it then lists one Pod and one Secret, as ListByTag does, and
// asks whether the operator may create them. The details contain the version and, if the operator may read quotas, how many more
// Pods they allow. Check warns about client networks that are too wide and about a Service range that proxies could reach.
func (p *Provider) Check(ctx context.Context) []provider.TargetStatus {
	ctx, cancel := p.bound(p.calling(ctx, "check", ""))
	defer cancel()
	began := time.Now()
	s := provider.TargetStatus{Target: target, Details: map[string]string{}}
	v, err := p.api.version(ctx)
	s.Latency = time.Since(began)
	if err == nil {
		if v = message.Clean(v); len(v) <= maxDetail {
			s.Details["version"] = v
		}
		err = p.checkScopes(ctx)
	}
	if err == nil {
		p.headroom(ctx, s.Details)
		s.Ready, s.Reason = true, provider.CheckReachable
		s.Warn(provider.ClientsWarning("allowClients", p.config.AllowClients))
		s.Warn(p.servicesWarning(ctx))
		return []provider.TargetStatus{s}
	}
	s.Reason, s.Message = reasonOf(ctx, err), message.Clean(err.Error())
	return []provider.TargetStatus{s}
}

// checkScopes checks the operator's access to each configured namespace, and returns the first error with the namespace's name.
func (p *Provider) checkScopes(ctx context.Context) error {
	for _, namespace := range p.scopes() {
		if err := p.checkScope(ctx, namespace); err != nil {
			if namespace == metav1.NamespaceAll {
				return fmt.Errorf("all namespaces: %w", err)
			}
			return fmt.Errorf("namespace %s: %w", namespace, err)
		}
	}
	return nil
}

func (p *Provider) checkScope(ctx context.Context, namespace string) error {
	one := metav1.ListOptions{LabelSelector: selector(p.owner), Limit: 1}
	if err := p.api.list(ctx, secrets, namespace, one, &corev1.SecretList{}); err != nil {
		return err
	}
	if err := p.api.list(ctx, pods, namespace, one, &corev1.PodList{}); err != nil {
		return err
	}
	for _, resource := range []string{secrets, pods} {
		may, err := p.api.may(ctx, verbCreate, resource, place{namespace: namespace})
		if err != nil {
			return err
		}
		if !may {
			return &missingRightError{verbCreate, resource}
		}
	}
	return nil
}

// missingRightError reports that the operator lacks the RBAC permission for a verb on a resource.
type missingRightError struct {
	verb     verb
	resource string
}

func (e *missingRightError) Error() string {
	return fmt.Sprintf("the operator may not %s %s", e.verb, e.resource)
}

// reasonOf maps the error of a failed health check to the reason in the status.
func reasonOf(ctx context.Context, err error) string {
	if _, ok := errors.AsType[*missingRightError](err); ok {
		return provider.CheckForbidden
	}
	switch {
	case apierrors.IsUnauthorized(err):
		return provider.CheckUnauthorized
	case apierrors.IsForbidden(err):
		return provider.CheckForbidden
	case ctx.Err() != nil, errors.Is(err, context.DeadlineExceeded):
		return provider.CheckTimeout
	case classify(err).reason == provider.ReasonUnreachable:
		return provider.CheckUnreachable
	}
	// The API server responded, but with an error or an unexpected body.
	return provider.CheckAPIError
}

// version returns the API server's version, such as v1.37.2.
func (a *api) version(ctx context.Context) (string, error) {
	answer := a.rest.Get().MaxRetries(0).AbsPath("/version").Do(quiet(ctx))
	// Use Error, because the error from Raw omits the server's message.
	if err := done(ctx, verbGet, "version", "", answer.Error()); err != nil {
		return "", err
	}
	body, _ := answer.Raw()
	var v version.Info
	if err := json.Unmarshal(body, &v); err != nil || v.GitVersion == "" {
		return "", done(ctx, verbGet, "version", "", errors.New("the response is not from a Kubernetes API server"))
	}
	return v.GitVersion, nil
}

// may asks the API server whether the operator has permission for a verb on a resource. An empty namespace means all namespaces,
// and an empty name means all objects.
func (a *api) may(ctx context.Context, v verb, resource string, at place) (bool, error) {
	review := &authorizationv1.SelfSubjectAccessReview{Spec: authorizationv1.SelfSubjectAccessReviewSpec{
		ResourceAttributes: &authorizationv1.ResourceAttributes{Namespace: at.namespace, Name: at.name, Verb: string(v), Resource: resource},
	}}
	err := a.rest.Post().MaxRetries(0).AbsPath("/apis/authorization.k8s.io/v1/selfsubjectaccessreviews").Body(review).Do(quiet(ctx)).Into(review)
	return review.Status.Allowed, done(ctx, verbCreate, "selfsubjectaccessreviews", "", err)
}
