package main

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/test/retryloop"
)

// crawlWithLoop gives the retry loop only the living entries of the list, and no timeout for a page.
func (w *world) crawlWithLoop(ctx context.Context) (result, error) {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(w.longest, defaultLongest))
	defer cancel()

	var exits []*http.Transport
	addresses := w.upstream.Pool.Living
	options := retryloop.Options{Clients: w.clients, Exits: len(addresses), Pages: w.pages}
	if w.profile.Rotating {
		addresses = slices.Repeat(addresses, w.clients)
		options.Reconnect = func(exit int) { exits[exit].CloseIdleConnections() }
	}
	for _, address := range addresses {
		exits = append(exits, w.newTransport(w.upstream.URL(address), w.upstream.Authorities))
	}

	options.Fetch = func(ctx context.Context, try retryloop.Try) retryloop.Outcome {
		// The site never sends Retry-After.
		return retryloop.Outcome{Arrived: w.get(ctx, exits[try.Exit], w.site.page(try.Page), try.Received) == nil}
	}

	got := retryloop.New(options).Run(ctx)
	return result{
		delivered: len(got.ArrivedAt), lost: w.pages - len(got.ArrivedAt), pageTime: got.PageTime, took: got.LastPage + got.Idle,
		requests: w.origin.requestCount(),
	}, nil
}
