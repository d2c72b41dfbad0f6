// Command try is the program behind make try. It starts mock proxies and a mock site on loopback,
// and runs a built epx against them: it checks the list, leases a proxy, and crawls without and
// with the gateway. It fails if the crawl through the gateway loses a page.
//
// Under the name "crawler", the same program is the command that epx run starts.
//
// It avoids hack/bench/harness, whose Redis client epx does not need and a new user would have to
// download and compile.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
)

const nextSteps = `
Next:
  bin/epx check list.txt                                      checks your own list
  bin/epx run --proxies list.txt --inspect -- YOUR COMMAND    crawls through it (docs/getting-started/list.md)
  make demo DEMO=once                                         shows the operator, which creates proxies and replaces banned ones
  make test                                                   runs the tests
`

func main() {
	epx := flag.String("epx", "bin/epx", "the epx program")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	// Without a handler, a closed pipe, as in "make try | head", would end the program before it
	// has cleaned up.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)

	var err error
	if filepath.Base(os.Args[0]) == crawlerName {
		err = runCrawler(ctx)
	} else {
		err = run(ctx, *epx)
	}

	interrupted := ctx.Err() != nil
	stop()
	if interrupted {
		os.Exit(130)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "try:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, epx string) (err error) {
	m, err := startMocks(ctx)
	if err != nil {
		return err
	}

	dir, err := os.MkdirTemp("", "epx-try-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	w, err := newWorkspace(dir, epx, m)
	if err != nil {
		return err
	}
	fmt.Print(m.description())

	fmt.Print("\n1. Check the list\n\n")
	if err := w.show(ctx, "check list.txt "+mockFlags); err != nil {
		return err
	}
	fmt.Print("\n2. Lease a proxy, report a ban, and get another proxy\n\n")
	if err := showLeases(ctx, w); err != nil {
		return err
	}
	fmt.Printf("\n3. Crawl %d pages, %d at a time, without and with the gateway\n\n", pages, concurrency)
	if err := compareCrawls(ctx, w, m); err != nil {
		return err
	}

	fmt.Print(nextSteps)
	return nil
}
