package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
)

const tableRow = "%-35s %11v %22v %9v\n"

// compareCrawls runs three crawls, one after the other, and prints their figures.
func compareCrawls(ctx context.Context, w workspace, m *mocks) error {
	table := fmt.Sprintf(tableRow, "CRAWLER", "WHOLE PAGES", "REJECTED BY THE SITE", "SECONDS")
	addRow := func(name string, r result) {
		table += fmt.Sprintf(tableRow, name, fmt.Sprint(r.WholePages, " of ", pages), m.site.endCrawl(), fmt.Sprintf("%.1f", r.Took.Seconds()))
	}

	fmt.Println("First the crawler rotates through the working proxies by itself, without and with a retry loop.")
	plain, err := withoutRetries(ctx, m.directClients()...)
	if err != nil {
		return err
	}
	addRow("No retries", plain)

	loop, err := withRetries(ctx, m.directClients()...)
	if err != nil {
		return err
	}
	addRow("A retry loop with backoff", loop)

	fmt.Print("Now it runs without retries behind the gateway, which gets the whole list.\n\n")
	gateway, err := crawlThroughGateway(ctx, w)
	if err != nil {
		return err
	}
	addRow("No retries, behind the gateway", gateway)

	fmt.Printf("\n%s\nThese figures are from this run. Every body was compared with the site's original.\n", table)
	fmt.Println("The learned rate is an estimate, which is still settling after so short a crawl.")
	if lost := pages - gateway.WholePages; lost > 0 {
		return fmt.Errorf("the gateway has lost %d of %d pages", lost, pages)
	}
	return nil
}

func crawlThroughGateway(ctx context.Context, w workspace) (r result, err error) {
	if err := w.show(ctx, "run --proxies list.txt --inspect "+mockFlags+" -- ./"+crawlerName); err != nil {
		return r, err
	}

	encoded, err := os.ReadFile(w.file(resultFile))
	if err != nil {
		return r, err
	}
	err = json.Unmarshal(encoded, &r)
	return r, err
}
