package main

import (
	"bytes"
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"net/url"
	"os/exec"
	"time"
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
	job, err := json.Marshal(map[string]any{"urls": urls, "proxies": list, "seconds": w.longest.Seconds(), "size": w.site.size})
	if err != nil {
		return r, err
	}
	var log bytes.Buffer
	cmd := exec.CommandContext(ctx, *python, "-c", broadSpider)
	cmd.Env = []string{} // No variable may name another proxy.
	cmd.Stdin = bytes.NewReader(job)
	cmd.Stderr = &log
	counts, err := cmd.Output()
	if err != nil {
		return r, fmt.Errorf("running Scrapy: %w\n%s", err, &log)
	}
	r.took = w.longest
	_, err = fmt.Sscan(string(counts), &r.delivered, &r.wrong, &r.clientBusy)
	return r, err
}
