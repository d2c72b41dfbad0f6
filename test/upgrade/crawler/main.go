// Command crawler fetches a page through leased proxies. The upgrade tests compile it against the Go
// client of the previous release, so it may use only that client's API.
//
//	TOKEN=… crawler API SITE PROXY...
//
// Each PROXY is the value of a Proxy's attribute "name", and gets the two workers cycle/PROXY and
// hold/PROXY. Each line of the output is a worker's name and one of the events page, renewal, loss
// (of a lease) and error, which a message follows. The crawler runs until its standard input is closed.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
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
	c, err := client.New(client.Options{BaseURL: api, Token: os.Getenv("TOKEN")})
	if err != nil {
		return err
	}

	stop := make(chan struct{})
	var workers sync.WaitGroup
	for _, proxy := range proxies {
		workers.Go(func() { worker{"cycle/" + proxy, c, site, stop}.repeat(proxy, worker.cycle) })
		workers.Go(func() { worker{"hold/" + proxy, c, site, stop}.repeat(proxy, worker.hold) })
	}

	_, err = io.Copy(io.Discard, os.Stdin)
	close(stop)
	workers.Wait()
	return errors.Join(err, c.Close(context.Background()))
}
