package controlplane

import (
	"context"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// HurryDefinitions writes every ten seconds to the CustomResourceDefinitions that are being
// deleted, until stop is called, which waits for its end. The API server's clean-up drops one after
// a conflict, and comes back to it with its next change or the resync five minutes later; others
// have met that, too: https://github.com/projectcalico/calico/pull/13677.
func HurryDefinitions(ctx context.Context, c client.Client) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var g wait.Group
	g.Start(func() {
		wait.UntilWithContext(ctx, func(ctx context.Context) {
			list := &metav1.PartialObjectMetadataList{
				APIVersion: "apiextensions.k8s.io/v1", Kind: "CustomResourceDefinitionList",
			}
			if c.List(ctx, list) != nil {
				return // until the next time
			}

			patch := fmt.Appendf(nil, `{"metadata":{"annotations":{"hurried":"%d"}}}`, time.Now().Unix())
			for i := range list.Items {
				if d := &list.Items[i]; d.DeletionTimestamp != nil {
					_ = c.Patch(ctx, d, client.RawPatch(types.MergePatchType, patch)) // it may be gone
				}
			}
		}, 10*time.Second)
	})
	return func() { cancel(); g.Wait() }
}
