package scene

import (
	"context"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// poolSize is the number of slots that the configuration gains during the run.
const poolSize = 2

func (s *Scene) pool() *v1alpha1.ProxyPool {
	return &v1alpha1.ProxyPool{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "shop"}, Spec: v1alpha1.ProxyPoolSpec{
		Replicas: ptr.To[int32](poolSize),
		Template: v1alpha1.ProxyTemplate{Spec: v1alpha1.ProxyTemplateSpec{
			Provider: entryHost, Port: ptr.To(int32(s.cloud.port)),
			HealthCheck: &v1alpha1.HealthCheck{URL: s.origin.url + "/healthy", Interval: v1alpha1.NewDuration(time.Second)},
		}},
	}}
}

func (s *Scene) createPool(ctx context.Context) error { return s.client.Create(ctx, s.pool()) }

func (s *Scene) emptyPool(ctx context.Context) error {
	return s.client.Patch(ctx, s.pool(), client.RawPatch(types.MergePatchType, []byte(`{"spec":{"replicas":0}}`)))
}
