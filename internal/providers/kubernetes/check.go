package kubernetes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/version"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
)

// target is the backend name of the API server.
const target = "apiserver"

// maxDetail is the maximum length, in bytes, of a value in the health status details.
const maxDetail = 256

var _ provider.Targeter = (*Provider)(nil)

// Target returns the backend of the instance's namespace.
func (p *Provider) Target(ref provider.Ref) string {
	namespace, _, _ := strings.Cut(ref.ID, "/")
	return p.targetOf(namespace)
}

// targetOf makes each of several configured namespaces a backend with its own circuit breaker, because
// the operator can lose its permissions in one of them. Otherwise the API server is the only backend.
func (p *Provider) targetOf(namespace string) string {
	if len(p.config.Namespaces) > 1 && p.inScope(namespace) {
		return namespaces + "/" + namespace
	}
	return target
}

// Check reads the API server's version. In each configured namespace it then lists one Pod and one
// Secret, as ListByTag does, and asks whether the operator may create them. The details contain the
// version and, if the operator may read quotas, how many more Pods they allow. Check warns about
// client networks that are too wide and about a Service range that proxies could reach.
//
// The API server's status comes first, and is ready if any namespace is. Each namespace that is a
// backend also has its own status.
func (p *Provider) Check(ctx context.Context) []provider.TargetStatus {
	ctx, cancel := p.bound(p.calling(ctx, "check", ""))
	defer cancel()
	began := time.Now()
	v, err := p.api.version(ctx)
	latency := time.Since(began)
	scopes := p.checkScopes(ctx, err)

	server := scopes[0]
	if i := slices.IndexFunc(scopes, func(s provider.TargetStatus) bool { return s.Ready }); i >= 0 {
		server = scopes[i]
	}
	server.Target = target
	server.Latency = latency
	server.Details = map[string]string{}
	if v = message.Clean(v); err == nil && len(v) <= maxDetail {
		server.Details["version"] = v
	}
	if server.Ready {
		p.headroom(ctx, server.Details)
		server.Warn(provider.ClientsWarning("allowClients", p.config.AllowClients))
		server.Warn(p.servicesWarning(ctx))
	}
	if len(scopes) == 1 {
		return []provider.TargetStatus{server}
	}
	slices.SortFunc(scopes, func(a, b provider.TargetStatus) int { return strings.Compare(a.Target, b.Target) })
	return slices.Insert(scopes, 0, server)
}

// checkScopes returns the status of each configured namespace. If the API server has failed with
// serverErr, they all report that error, and no request is sent.
func (p *Provider) checkScopes(ctx context.Context, serverErr error) (out []provider.TargetStatus) {
	for _, namespace := range p.scopes() {
		began := time.Now()
		err := serverErr
		if err == nil {
			err = withScope(namespace, p.checkScope(ctx, namespace))
		}

		s := provider.TargetStatus{
			Target:  p.targetOf(namespace),
			Ready:   err == nil,
			Reason:  provider.CheckReachable,
			Latency: time.Since(began),
		}
		if err != nil {
			s.Reason = reasonOf(ctx, err)
			s.Message = message.Clean(err.Error())
		}
		out = append(out, s)
	}
	return out
}

// withScope adds the namespace's name to a non-nil err.
func withScope(namespace string, err error) error {
	switch {
	case err == nil:
		return nil
	case namespace == metav1.NamespaceAll:
		return fmt.Errorf("all namespaces: %w", err)
	}
	return fmt.Errorf("namespace %s: %w", namespace, err)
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

// may asks the API server whether the operator has permission for a verb on a resource. An empty
// namespace means all namespaces, and an empty name means all objects.
func (a *api) may(ctx context.Context, v verb, resource string, at place) (bool, error) {
	review := &authorizationv1.SelfSubjectAccessReview{Spec: authorizationv1.SelfSubjectAccessReviewSpec{
		ResourceAttributes: &authorizationv1.ResourceAttributes{
			Namespace: at.namespace,
			Name:      at.name,
			Verb:      string(v),
			Resource:  resource,
		},
	}}
	err := a.rest.Post().MaxRetries(0).AbsPath("/apis/authorization.k8s.io/v1/selfsubjectaccessreviews").Body(review).Do(quiet(ctx)).Into(review)
	return review.Status.Allowed, done(ctx, verbCreate, "selfsubjectaccessreviews", "", err)
}
