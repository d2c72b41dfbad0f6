package forwardproxy

import (
	"net/http"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/clientevent"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// observe reports a client's event both to Config.OnEvent and to the client's route.
func (c *Config) observe(route Route, e clientevent.Event) {
	c.OnEvent(e)
	route.Observe(e)
}

// endOf returns the event that ends a request. A 404 counts as GotPage, because a missing page is a
// normal part of a crawl.
func endOf(resp *message.Response, f *message.Failure) clientevent.Event {
	if f != nil {
		return clientevent.GotError
	}
	if resp.Status < http.StatusBadRequest || resp.Status == http.StatusNotFound {
		return clientevent.GotPage
	}
	return clientevent.GotError
}
