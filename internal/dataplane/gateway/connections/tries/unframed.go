package tries

import (
	"errors"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

var errCutStream = errors.New("the compressed body lacks its end")

// checkUnframed examines a body that ends with its connection, after its hold. It returns an error if
// the body has been cut. A body that is known to be whole is sent to the client in chunks, so that the
// client trusts it and keeps its connection. Any other ends for the client as it has for the gateway.
func (t *RoundTrip) checkUnframed() error {
	resp := t.Response
	if resp.Length != message.UntilClose {
		return nil
	}

	body := t.arrived()
	if !body.Complete {
		return nil
	}

	wholeness := site.WholenessOf(&resp.Head, body.Content)
	if wholeness == site.Cut {
		return errCutStream
	}
	resp.IsWhole = wholeness == site.Whole || !body.Abrupt
	return nil
}
