package embedded

import (
	"bytes"
	"context"
	"encoding/json/v2"
	"errors"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine"
)

// deliveryTimeout bounds the wait for the gateway, which usually takes a millisecond. It outlasts a
// reconnection.
const deliveryTimeout = 10 * time.Second

// delivery has the Sites and Budgets that the gateway has last applied. It is safe for concurrent use.
type delivery struct {
	sites   atomic.Pointer[gatewayapi.Sites]
	budgets atomic.Pointer[budget.Set]
}

func (d *delivery) record(u *gatewayapi.Update) {
	if u.Sites != nil {
		d.sites.Store(u.Sites)
	}
	if u.Budgets != nil {
		d.budgets.Store(u.Budgets)
	}
}

// await blocks until the gateway applies the Sites and Budgets that e has now.
func (d *delivery) await(ctx context.Context, e *engine.Engine) error {
	return wait.PollUntilContextTimeout(ctx, startPoll, deliveryTimeout, true, func(context.Context) (bool, error) {
		// The protocol has no version for these, so they are compared in the form in which they are
		// sent.
		sent, sentErr := json.Marshal([]any{&gatewayapi.Sites{All: e.Sites.Index().Specs()}, e.Budgets.Budgets()},
			json.Deterministic(true))
		applied, appliedErr := json.Marshal([]any{d.sites.Load(), d.budgets.Load()}, json.Deterministic(true))
		return bytes.Equal(sent, applied), errors.Join(sentErr, appliedErr)
	})
}
