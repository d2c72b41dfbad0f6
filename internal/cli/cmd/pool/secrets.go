package pool

import (
	"context"
	"crypto/rand"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// credentials makes pool refer to its Secret, and returns that Secret if it has to be generated.
func (o *CreateOptions) credentials(pool *v1alpha1.ProxyPool) *corev1.Secret {
	if o.noAuth {
		return nil
	}

	auth := &v1alpha1.Auth{SecretRef: v1alpha1.SecretRef{Name: o.authSecret}}
	if pool.Spec.Template.Spec.Auth = auth; o.authSecret != "" {
		return nil
	}

	auth.SecretRef.Name = pool.Name + "-auth"
	return &corev1.Secret{
		APIVersion: "v1", Kind: "Secret",
		Name: auth.SecretRef.Name, Labels: map[string]string{
			v1alpha1.LabelProxyAuth: v1alpha1.LabelValueTrue, v1alpha1.LabelPool: pool.Name,
		},
		Type:       corev1.SecretTypeBasicAuth,
		StringData: map[string]string{"username": "crawler", "password": rand.Text()},
	}
}

// ensureSecret keeps the Secret of an earlier pool with this name, whose orphaned members may still
// use it.
func ensureSecret(ctx context.Context, c kube.Client, secret *corev1.Secret) error {
	if err := c.Create(ctx, secret); !apierrors.IsAlreadyExists(err) {
		return err
	}

	var existing corev1.Secret
	err := c.Get(ctx, kube.ObjectKeyFromObject(secret), &existing)
	switch {
	case err != nil || existing.Labels[v1alpha1.LabelPool] == secret.Labels[v1alpha1.LabelPool]:
		return err
	case secret.Type == corev1.SecretTypeTLS:
		return fmt.Errorf("the Secret %s already exists; choose another name for the pool", secret.Name)
	}

	return fmt.Errorf("the Secret %s already exists; pass --auth-secret %[1]s to use it, or choose another name for the pool",
		secret.Name)
}
