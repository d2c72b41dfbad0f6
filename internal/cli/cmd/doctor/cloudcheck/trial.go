package cloudcheck

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxytls"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	namePrefix = "epx-doctor-"
	// grace is how much longer than the timeout the operator lets the Proxy live.
	grace = 5 * time.Minute
	// cleanupTimeout is longer than any cloud's visibility window, for which a young Proxy can keep
	// its finalizer.
	cleanupTimeout = 10 * time.Minute
)

// trial is one rented VM.
type trial struct {
	Options
	proxy       *v1alpha1.Proxy
	login, cert *corev1.Secret
	// sent says that the Proxy may exist.
	sent bool
	// leaves reports whether the user has interrupted the deletion, and left that this has ended
	// the wait for it.
	leaves func() bool
	left   bool
	steps  []Step
}

func (t *Trial) lifetime() time.Duration { return (t.Timeout + grace).Round(time.Second) }

// confirm says what the trial costs, and blocks until the user agrees.
func (o Options) confirm(ctx context.Context, at Checked) error {
	price := "unknown"
	for _, f := range at.Findings {
		if f.Check == "price" {
			price = f.Message
		}
	}

	o.note("This rents one VM for a few minutes. If epx is killed, the operator deletes the VM after %s.\nPrice: %s.",
		o.Trial.lifetime(), price)
	if o.Trial.Answers == nil {
		return nil
	}

	fmt.Fprint(o.Notes, "Rent it? [y/N] ")
	answer := make(chan string, 1)
	go func() {
		line, _ := bufio.NewReader(io.LimitReader(o.Trial.Answers, 64)).ReadString('\n') // No answer means no.
		answer <- strings.ToLower(strings.TrimSpace(line))
	}()

	select {
	case <-ctx.Done():
		return ctx.Err()
	case line := <-answer:
		if line != "y" && line != "yes" {
			return ErrDeclined
		}
		return nil
	}
}

// try runs the steps until one fails, and then always cleans up.
func (o Options) try(ctx context.Context) ([]Step, error) {
	t, err := newTrial(o)
	if err != nil {
		return nil, err
	}

	o.note("Creating the Proxy %s. To delete it yourself, run: %s", t.proxy.Name, o.Trial.DeleteCommand(t.proxy))
	waiting, cancel := context.WithTimeoutCause(ctx, o.Trial.Timeout,
		fmt.Errorf("not finished after %s (--timeout)", o.Trial.Timeout))
	defer cancel()

	if t.step(waiting, "create", t.create) && t.step(waiting, "probe", t.awaitReady) && t.step(ctx, "fetch", t.fetch) {
		t.step(ctx, "password", t.fetchWithoutPassword)
	}
	interrupted := ctx.Err() != nil
	if interrupted {
		o.note("Interrupted. Deleting the VM first.")
	}

	t.leaves = func() bool { return !interrupted && ctx.Err() != nil }
	cleanup, cancel := context.WithTimeoutCause(context.WithoutCancel(ctx),
		cleanupTimeout, fmt.Errorf("not finished after %s", cleanupTimeout))
	defer cancel()

	switch deleted := t.step(cleanup, "delete", t.remove); {
	case t.left:
	case !deleted:
		o.note("The Proxy %s, its Secrets and its VM may be left, and the VM is billed until it is deleted. To delete it, run: %s",
			t.proxy.Name, o.Trial.DeleteCommand(t.proxy))
	case t.proxy.UID != "" && !t.step(cleanup, "leftovers", t.confirmGone):
		o.note("A VM may be left and billed. Garbage collection deletes it, or look for the label proxy-operator-uid=%s in the cloud's console.",
			t.proxy.UID)
	}
	return t.steps, ctx.Err()
}

func newTrial(o Options) (*trial, error) {
	name := namePrefix + strings.ToLower(rand.Text()[:6])
	cert, err := proxytls.NewSecret(name + "-tls")
	if err != nil {
		return nil, err
	}

	login := &corev1.Secret{
		Name:   name + "-auth",
		Labels: map[string]string{v1alpha1.LabelProxyAuth: v1alpha1.LabelValueTrue},
		Type:   corev1.SecretTypeBasicAuth,
		Data: map[string][]byte{
			corev1.BasicAuthUsernameKey: []byte("doctor"),
			corev1.BasicAuthPasswordKey: []byte(rand.Text()),
		},
	}

	proxy := &v1alpha1.Proxy{Name: name, Labels: map[string]string{}, Spec: o.Trial.Spec}
	proxy.Spec.Cordoned = true // No crawler can select it.
	proxy.Spec.Auth = &v1alpha1.Auth{SecretRef: v1alpha1.SecretRef{Name: login.Name}}
	proxy.Spec.TLS = &v1alpha1.ProxyTLS{SecretRef: v1alpha1.SecretRef{Name: cert.Name}}

	for _, object := range []kube.Object{login, cert, proxy} {
		object.SetNamespace(o.Trial.Namespace)
		object.GetLabels()[v1alpha1.LabelLifetime] = o.Trial.lifetime().String()
	}
	return &trial{Options: o, proxy: proxy, login: login, cert: cert}, nil
}

// uncheckedError is why a step was not possible, through no fault of the VM.
type uncheckedError struct{ error }

// step records one step, and reports whether it passed.
func (t *trial) step(ctx context.Context, name string, run func(context.Context) (string, error)) bool {
	began := time.Now()
	message, err := run(ctx)
	s := Step{client.Finding{Check: name, Result: resultOK, Message: message}, time.Since(began).Milliseconds()}
	switch {
	case err != nil && errors.Is(ctx.Err(), context.Canceled):
		s.Result, s.Message = resultUnchecked, "interrupted"
	case errors.As(err, new(uncheckedError)):
		s.Result, s.Message = resultUnchecked, err.Error()
	case err != nil:
		s.Result, s.Message = resultFailed, err.Error()
	}

	t.steps = append(t.steps, s)
	s.print(t.Notes)
	return err == nil
}

func (t *trial) create(ctx context.Context) (string, error) {
	// An interrupt must not leave a request in flight, which could arrive after the deletion. The
	// client has a timeout of its own.
	writing := context.WithoutCancel(ctx)
	for _, secret := range []*corev1.Secret{t.login, t.cert} {
		if err := t.Trial.Kube.Create(writing, secret); err != nil {
			return "", err
		}
	}

	if err := context.Cause(ctx); err != nil {
		return "", err
	}

	err := t.Trial.Kube.Create(writing, t.proxy, kube.FieldValidation(metav1.FieldValidationStrict))
	var rejection apierrors.APIStatus
	t.sent = !errors.As(err, &rejection) || rejection.Status().Code >= http.StatusInternalServerError
	if err != nil {
		return "", err
	}

	for _, secret := range []*corev1.Secret{t.login, t.cert} {
		owned := secret.DeepCopy()
		owned.OwnerReferences = []metav1.OwnerReference{
			{APIVersion: v1alpha1.GroupVersion().String(), Kind: "Proxy", Name: t.proxy.Name, UID: t.proxy.UID},
		}
		_ = t.Trial.Kube.Patch(ctx, owned, kube.MergeFrom(secret)) // Without an owner, it is swept after its lifetime.
	}
	return "the VM is running and has an address", t.await(ctx, v1alpha1.ConditionProvisioned)
}

func (t *trial) awaitReady(ctx context.Context) (string, error) {
	return "the operator's probes pass through it, with TLS", t.await(ctx, v1alpha1.ConditionReady)
}

func (t *trial) remove(ctx context.Context) (string, error) {
	message := "nothing had been requested"
	if t.sent {
		message = "the operator has deleted the Proxy and its instance"
		if err := t.awaitDeletion(ctx); err != nil {
			return "", err
		}
	}

	for _, secret := range []*corev1.Secret{t.login, t.cert} {
		if err := t.Trial.Kube.Delete(ctx, secret); kube.IgnoreNotFound(err) != nil && secret.UID != "" {
			t.note("The Secret %s is left, and costs nothing: %v", secret.Name, err)
		}
	}

	if t.left {
		return "", uncheckedError{errors.New("interrupted; the operator finishes the deletion")}
	}
	return message, nil
}

func (t *trial) confirmGone(ctx context.Context) (string, error) {
	check, err := t.Operator.CheckProvider(ctx, t.Provider, client.ProviderCheckOptions{ProxyUID: string(t.proxy.UID)})
	if err != nil {
		return "", err
	}
	if f := check.Findings[0]; f.Result != resultOK {
		return "", errors.New(f.Message)
	}
	return check.Findings[0].Message, nil
}

// SweepSecrets deletes the Secrets of trials that were killed, because epx up has no garbage
// collector. They cost nothing, so errors are ignored.
func SweepSecrets(ctx context.Context, c kube.Client, namespace string) {
	var secrets corev1.SecretList
	_ = c.List(ctx, &secrets, kube.InNamespace(namespace), kube.HasLabels{v1alpha1.LabelLifetime})
	for _, s := range secrets.Items {
		owner := kube.ObjectKey{
			Namespace: s.Namespace,
			Name:      strings.TrimSuffix(strings.TrimSuffix(s.Name, "-auth"), "-tls"),
		}

		// A young Secret without an owner may belong to a trial that is about to create its Proxy.
		due := len(s.OwnerReferences) > 0 || v1alpha1.Expired(&s, time.Now())
		if due && strings.HasPrefix(s.Name, namePrefix) && apierrors.IsNotFound(c.Get(ctx, owner, &v1alpha1.Proxy{})) {
			_ = c.Delete(ctx, &s)
		}
	}
}
