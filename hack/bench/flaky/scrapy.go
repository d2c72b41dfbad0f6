package main

import (
	"bytes"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os/exec"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/test/audit"
)

//go:embed broad_spider.py
var broadSpider string

// crawlWithScrapy counts the pages that Scrapy gets in the row's time.
func (w *world) crawlWithScrapy(ctx context.Context, proxies []*url.URL) (r result, err error) {
	ctx, cancel := context.WithTimeout(ctx, w.longest+2*time.Minute)
	defer cancel()

	var urls, list []string
	for page := range w.pages {
		urls = append(urls, w.web.url(page))
	}
	for _, proxy := range proxies {
		list = append(list, proxy.String())
	}
	job, err := json.Marshal(map[string]any{
		"urls": urls, "proxies": list, "seconds": w.longest.Seconds(), "size": w.site.size,
		"request_field": audit.RequestField, "visit_field": audit.VisitField,
	})
	if err != nil {
		return r, err
	}

	var log bytes.Buffer
	cmd := exec.CommandContext(ctx, *python, "-c", broadSpider)
	cmd.Env = []string{} // No variable may name another proxy.
	cmd.Stdin = bytes.NewReader(job)
	cmd.Stderr = &log
	output, err := cmd.StdoutPipe()
	if err != nil {
		return r, err
	}
	if err := cmd.Start(); err != nil {
		return r, fmt.Errorf("running Scrapy: %w", err)
	}

	r, err = w.followSpider(output)
	if err != nil {
		cancel()
	}
	if err := errors.Join(err, cmd.Wait()); err != nil {
		return r, fmt.Errorf("running Scrapy: %w\n%s", err, &log)
	}
	r.took = w.longest
	return r, nil
}

// spiderEvent is one line of the spider's output.
type spiderEvent struct {
	// Kind is "ask", "answer" or "end".
	Kind string
	// The spider numbers its requests from 1, as the log does.
	Number, Host, Path, Visit string
	Status                    int
	Whole, Wrong              int
	Busy                      float64
}

// followSpider records the spider's requests as they happen, and returns its counts.
func (w *world) followSpider(output io.Reader) (result, error) {
	events := json.NewDecoder(output)
	for {
		var e spiderEvent
		if err := events.Decode(&e); err != nil {
			return result{}, err
		}
		switch e.Kind {
		case "ask":
			w.log.Ask(audit.Request{Method: http.MethodGet, Host: e.Host, URL: e.Path})
		case "answer":
			w.log.Answer(e.Number, e.Status, e.Visit)
		case "end":
			return result{delivered: e.Whole, wrong: e.Wrong, clientBusy: e.Busy}, nil
		}
	}
}
