package operator

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// The operator needs this RBAC permission to read the cluster's identity.
//
// +kubebuilder:rbac:groups="",resources=namespaces,resourceNames=kube-system,verbs=get

const (
	// firstTimeout bounds the first request to the API server. The kubelet's probes are not served
	// until that request has ended, so it is short.
	firstTimeout = 5 * time.Second
	// laterTimeout bounds the later requests at startup. It is longer, so that the operator can
	// start with a slow API server.
	laterTimeout = 30 * time.Second
	// startRetry is the pause between two attempts to reach the API server. Exiting instead would
	// incur the kubelet's restart backoff, which takes minutes.
	startRetry = time.Second
	// waitReminder is how often the log repeats why the operator is still waiting for the API server.
	waitReminder = time.Minute
)

// firstContact is what the operator learns from the API server before it starts.
type firstContact struct {
	system *corev1.Namespace
	// afterOutage says that the operator has had to wait for the API server.
	afterOutage bool
}

// awaitAPIServer blocks until the API server responds. Meanwhile the operator is alive but not ready.
// It returns an error if ctx ends, or if waiting cannot help.
func awaitAPIServer(ctx context.Context, mgr manager.Manager, o *Options) (firstContact, error) {
	system, err := contact(ctx, mgr, firstTimeout)
	if err == nil || isMisconfigured(err) {
		return firstContact{system: system}, err
	}

	stopProbes, probesErr := serveProbesWhileWaiting(ctx, mgr.GetLogger(), o.probesAddress)
	if probesErr != nil {
		return firstContact{}, probesErr
	}
	defer stopProbes()

	var logged time.Time
	for err != nil && !isMisconfigured(err) && ctx.Err() == nil {
		if time.Since(logged) >= waitReminder {
			logged = time.Now()
			mgr.GetLogger().Error(err, "waiting for the API server", "server", mgr.GetConfig().Host)
		}

		select {
		case <-ctx.Done():
		case <-time.After(startRetry):
			system, err = contact(ctx, mgr, laterTimeout)
		}
	}
	return firstContact{system: system, afterOutage: true}, err
}

// contact reads the namespace kube-system, and has the manager discover the kinds of objects that
// it needs right away. The rest of the startup then makes no request that could fail.
func contact(ctx context.Context, mgr manager.Manager, timeout time.Duration) (*corev1.Namespace, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	// Use a plain client, because the manager's own reader would begin with API discovery, which
	// has no timeout.
	core, err := corev1client.NewForConfigAndClient(mgr.GetConfig(), mgr.GetHTTPClient())
	if err != nil {
		return nil, err
	}

	system, err := core.Namespaces().Get(ctx, "kube-system", metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("reading the namespace kube-system for the cluster's identity: %w; "+
			"check that the cluster is reachable and that the operator may get this namespace", err)
	}

	for _, kind := range []schema.GroupVersionKind{
		corev1.SchemeGroupVersion.WithKind("Secret"), v1alpha1.GroupVersion().WithKind("Proxy"),
	} {
		if _, err := mgr.GetRESTMapper().RESTMapping(kind.GroupKind(), kind.Version); err != nil {
			return nil, fmt.Errorf("discovering the kind %s: %w", kind.Kind, err)
		}
	}
	return system, nil
}

// isMisconfigured reports whether err needs an administrator: the credentials are refused, the
// server's certificate is not trusted, or the CRDs are missing.
func isMisconfigured(err error) bool {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return untrusted || apierrors.IsUnauthorized(err) || apierrors.IsForbidden(err) || meta.IsNoMatchError(err)
}

// run runs the manager until ctx ends or this replica loses the leadership for good. started is
// closed once the manager has read the Proxies. Until then the manager runs only the servers for
// probes and metrics.
func (a *app) run(ctx context.Context, started <-chan struct{}) error {
	var reporting sync.WaitGroup
	defer reporting.Wait()
	running, stopReporting := context.WithCancel(ctx)
	defer stopReporting()
	effect := func(kind string) string {
		if !isClosed(a.synced) {
			return "this replica neither serves crawlers nor manages instances until it has read the Proxies and Secrets"
		}
		return a.caches.effect(kind)
	}
	reporting.Go(func() { a.caches.Report(running, a.mgr.GetLogger().WithName("caches"), effect) })

	ended := make(chan error, 1)
	go func() { ended <- a.mgr.Start(ctx) }()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
	}

	// Do not wait for a manager that is still waiting for a cache. It would never return, and has
	// nothing to stop yet.
	if !isClosed(started) {
		return nil
	}
	return <-ended
}
