// Command crawler generates lease traffic for the upgrade tests, which compile it against a
// released Go client. From this repository it may therefore use only the API that pkg/client had in
// that release.
//
//	TOKEN=… crawler API SITE PROXY...
//
// Each PROXY is the value of a Proxy's attribute "name". The crawler prints the outcome of every
// operation as a line of JSON, and runs until its standard input is closed.
package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func main() {
	if len(os.Args) < 4 {
		fmt.Fprintln(os.Stderr, "usage: crawler API SITE PROXY...")
		os.Exit(2)
	}
	if err := run(os.Args[1], os.Args[2], os.Args[3:]); err != nil {
		fmt.Fprintln(os.Stderr, "crawler:", err)
		os.Exit(1)
	}
}

func run(api, site string, proxies []string) error {
	options := client.Options{BaseURL: api, Token: os.Getenv("TOKEN"), Logger: slog.New(retries{})}
	shared, err := client.New(options)
	if err != nil {
		return err
	}

	stop := make(chan struct{})
	var wg sync.WaitGroup
	for _, proxy := range proxies {
		// The shared client learns of a new ledger from its next grant. A client with a single
		// lease learns of it when it renews.
		single, err := client.New(options)
		if err != nil {
			return err
		}
		wg.Go(worker{"cycle/" + proxy, shared, site, stop}.repeat(func(w worker) { w.cycle(proxy) }))
		wg.Go(worker{"hold/" + proxy, shared, site, stop}.repeat(func(w worker) { w.hold(proxy) }))
		wg.Go(worker{"hold-alone/" + proxy, single, site, stop}.repeat(func(w worker) { w.hold(proxy) }))
	}
	wg.Go(worker{"list", shared, site, stop}.repeat(func(w worker) { w.list(proxies) }))

	_, err = io.Copy(io.Discard, os.Stdin)
	close(stop)
	wg.Wait()
	if err != nil {
		return err
	}

	return shared.Close(context.Background())
}
