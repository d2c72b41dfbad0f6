package main

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"

	"github.com/chromedp/cdproto/fetch"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"

	"github.com/egress-proxies/egress-proxies-operator/test/audit"
)

// tab is the only page of a browser context.
//
// It pauses each request to add a number for the auditor. That leaves the cache on, unlike the
// interception of Playwright, and causes no preflight, because no request of a document uses CORS. A
// file from the cache can appear as a request that has neither a visit nor a response. The auditor's
// check for a gateway that counts too many first tries is therefore weaker here than with a script.
type tab struct {
	ctx     context.Context //nolint:containedctx // chromedp represents a tab as a context
	close   func()
	log     *audit.Log
	session string
	// numbers has the audit number of each request. Only the goroutine that calls handle uses it.
	numbers map[network.RequestID]string
	// mustEnd says that a document was rejected, or that its response reported a move of the
	// session to another exit.
	mustEnd atomic.Bool
}

// load reports whether the document and all its files have arrived in time.
func (t *tab) load(address string) bool {
	ctx, cancel := context.WithTimeout(t.ctx, timeout)
	defer cancel()
	if err := chromedp.Do(ctx, chromedp.Navigate(address)); err != nil {
		return false
	}
	arrived, err := chromedp.Run(ctx, chromedp.Evaluate[int](arrivedFiles))
	return err == nil && arrived == filesPerDocument
}

// record opens the tab, and makes it report to the log.
func (t *tab) record() error {
	t.numbers = map[network.RequestID]string{}
	if err := chromedp.Listen(t.ctx, t.handle); err != nil {
		return err
	}
	_, err := chromedp.Call(t.ctx, fetch.Enable, fetch.EnableParams{})
	return err
}

func (t *tab) handle(event any) {
	switch e := event.(type) {
	case *fetch.EventRequestPaused:
		number := t.log.Ask(audit.Request{Message: messageOf(e), Session: t.session})
		t.numbers[e.NetworkID] = number
		go t.resume(e, number)
	case *network.EventResponseReceivedExtraInfo:
		// This event comes only for a response from the network, and also for one that Chromium
		// hides from the page.
		number, known := t.numbers[e.RequestID]
		if !known {
			return
		}

		header := headerOf(e.Headers)
		t.log.Answer(number, int(e.StatusCode), header.Get(audit.VisitField))
		if header.Get(audit.MovedField) != "" {
			t.log.Told(number)
		}
	case *network.EventResponseReceived:
		endsSession := e.Response.Status == http.StatusForbidden || headerOf(e.Response.Headers).Get(audit.MovedField) != ""
		if e.Type == network.ResourceTypeDocument && endsSession {
			t.mustEnd.Store(true)
		}
	}
}

// resume sends a paused request with its number.
func (t *tab) resume(e *fetch.EventRequestPaused, number string) {
	fields := []*fetch.HeaderEntry{{Name: audit.RequestField, Value: number}}
	for name, value := range e.Request.Headers {
		if name != "Cookie" { // Chromium adds the cookies itself.
			fields = append(fields, &fetch.HeaderEntry{Name: name, Value: fmt.Sprint(value)})
		}
	}

	// The call fails if the tab has dropped the request. After any other failure, the load times out.
	_, _ = chromedp.Call(t.ctx, fetch.ContinueRequest, fetch.ContinueRequestParams{RequestID: e.RequestID, Headers: fields})
}

// messageOf adds the Sec-Fetch fields that the auditor reads, because Chromium sets them only after
// the pause.
func messageOf(e *fetch.EventRequestPaused) audit.Message {
	m := audit.Message{Method: e.Request.Method, Header: headerOf(e.Request.Headers)}
	if address, err := url.Parse(e.Request.URL); err == nil {
		m.Host = address.Hostname()
		m.URL = address.RequestURI()
	}

	m.Header.Set("Sec-Fetch-Dest", strings.TrimSuffix(strings.ToLower(string(e.ResourceType)), "sheet"))
	if !isShop(m.Host) {
		m.Header.Set("Sec-Fetch-Site", "cross-site")
	}
	return m
}

func headerOf(fields network.Headers) http.Header {
	header := http.Header{}
	for name, value := range fields {
		header.Set(name, fmt.Sprint(value))
	}
	return header
}
