package kubernetes

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/go-logr/logr"
	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/egress-proxies/egress-proxies-operator/internal/telemetry/tracing"
)

const (
	pods       = "pods"
	secrets    = "secrets"
	namespaces = "namespaces"
	budgets    = "poddisruptionbudgets"
)

// verb is the Kubernetes API verb of a request. The same error status can mean different things for
// different verbs.
type verb string

const (
	verbGet    verb = "get"
	verbList   verb = "list"
	verbCreate verb = "create"
	verbUpdate verb = "update"
	verbDelete verb = "delete"
	verbWatch  verb = "watch"
)

// callError is the error of a request to the API server, together with the request's verb, resource
// and object name.
type callError struct {
	verb     verb
	resource string
	name     string
	err      error
}

func (e *callError) Error() string {
	if e.name == "" {
		return string(e.verb) + " " + e.resource + ": " + e.err.Error()
	}
	return string(e.verb) + " " + e.resource + " " + e.name + ": " + e.err.Error()
}

func (e *callError) Unwrap() error { return e.err }

// api is a client for the part of the Kubernetes API that the provider uses. It never retries a
// request, because only the caller knows whether a retry is still allowed, and the reconciler is
// responsible for honoring Retry-After.
type api struct {
	// server is the URL of the API server.
	server string
	rest   rest.Interface
	client *http.Client
	codec  runtime.ParameterCodec
}

// settings returns a copy of config with the client options that the provider applies to every
// kubeconfig.
func settings(config *rest.Config) *rest.Config {
	c := rest.CopyConfig(config)
	c.UserAgent = "egress-proxies-operator"
	// Disable client-side rate limiting. The wrapper in package instrument and the server's API
	// Priority and Fairness limit the calls.
	c.QPS = -1
	c.WarningHandler = rest.NoWarnings{}
	return c
}

// newAPI returns a client for the API server in config. If file is not empty, the client reloads
// its credentials from that kubeconfig when the file changes.
func newAPI(config *rest.Config, file string) (*api, error) {
	scheme := runtime.NewScheme()
	if err := errors.Join(corev1.AddToScheme(scheme), authorizationv1.AddToScheme(scheme), policyv1.AddToScheme(scheme)); err != nil {
		return nil, err
	}

	c := settings(config)
	c.APIPath = "/api"
	c.GroupVersion = &corev1.SchemeGroupVersion
	c.NegotiatedSerializer = serializer.NewCodecFactory(scheme).WithoutConversion()
	c.AcceptContentTypes, c.ContentType = "application/vnd.kubernetes.protobuf,application/json", "application/vnd.kubernetes.protobuf"
	transport, err := rest.TransportFor(c)
	if err != nil {
		return nil, err
	}

	if file != "" {
		transport = &rotating{file: file, first: c, with: transport}
	}

	// Tracing is the outermost transport, so that spans include the time to get credentials and
	// never see the credentials themselves.
	client := &http.Client{Transport: tracing.Transport(transport), Timeout: c.Timeout}
	r, err := rest.RESTClientForConfigAndClient(c, client)
	if err != nil {
		return nil, err
	}
	metav1.AddToGroupVersion(scheme, corev1.SchemeGroupVersion)
	return &api{server: c.Host, rest: r, client: client, codec: runtime.NewParameterCodec(scheme)}, nil
}

func (a *api) close() { a.client.CloseIdleConnections() }

// quiet hides the caller's logger from client-go, which logs whole request and response bodies at
// high verbosity, including Secrets.
func quiet(ctx context.Context) context.Context { return logr.NewContext(ctx, logr.Discard()) }

// request begins a request for a resource in the path of its API group.
func (a *api) request(method, resource string) *rest.Request {
	r := a.rest.Verb(method).MaxRetries(0).Resource(resource)
	if resource == budgets {
		return r.AbsPath("/apis", policyv1.SchemeGroupVersion.String())
	}
	return r
}

func (a *api) get(ctx context.Context, resource string, at place, into runtime.Object) error {
	err := a.rest.Get().MaxRetries(0).Namespace(at.namespace).Resource(resource).Name(at.name).Do(quiet(ctx)).Into(into)
	return done(ctx, verbGet, resource, at.name, err)
}

// namespace returns nil if the named namespace exists and the operator may read it.
func (a *api) namespace(ctx context.Context, name string) error {
	_, err := a.namespaceOwner(ctx, name)
	return err
}

// list reads one page of objects. An empty namespace means all namespaces.
func (a *api) list(
	ctx context.Context, resource, namespace string, opts metav1.ListOptions, into runtime.Object,
) error {
	err := a.request(http.MethodGet, resource).NamespaceIfScoped(namespace, namespace != "").
		VersionedParams(&opts, a.codec).Do(quiet(ctx)).Into(into)
	return done(ctx, verbList, resource, "", err)
}

// create creates an object and passes limit to the API server as the request's timeout. Otherwise
// the server could still create the object after the caller has given up.
func (a *api) create(
	ctx context.Context, resource string, at place, limit time.Duration, object, into runtime.Object,
) error {
	err := a.request(http.MethodPost, resource).Namespace(at.namespace).Timeout(limit).Body(object).Do(quiet(ctx)).Into(into)
	return done(ctx, verbCreate, resource, at.name, err)
}

// updateSecret writes s back. The update fails with a conflict if the Secret was changed or
// replaced since s was read.
func (a *api) updateSecret(ctx context.Context, s *corev1.Secret) error {
	err := a.rest.Put().MaxRetries(0).Namespace(s.Namespace).Resource(secrets).Name(s.Name).Body(s).Do(quiet(ctx)).Error()
	return done(ctx, verbUpdate, secrets, s.Name, err)
}

// patch applies a strategic merge patch.
func (a *api) patch(ctx context.Context, resource string, at place, patch []byte) error {
	err := a.request(http.MethodPatch, resource).SetHeader("Content-Type", string(types.StrategicMergePatchType)).
		Namespace(at.namespace).Name(at.name).Body(patch).Do(quiet(ctx)).Error()
	return done(ctx, verbUpdate, resource, at.name, err)
}

// delete deletes the named object only if it still has the given UID.
func (a *api) delete(ctx context.Context, resource string, at place, uid types.UID) error {
	opts := &metav1.DeleteOptions{
		Preconditions:     &metav1.Preconditions{UID: &uid},
		PropagationPolicy: new(metav1.DeletePropagationBackground),
	}
	err := a.request(http.MethodDelete, resource).Namespace(at.namespace).Name(at.name).Body(opts).Do(quiet(ctx)).Error()
	return done(ctx, verbDelete, resource, at.name, err)
}
