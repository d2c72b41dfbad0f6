package pushback_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func (w *world) crawl() *result {
	var clients sync.WaitGroup
	for n := range w.clients {
		clients.Go(func() {
			for page, ok := w.nextPage(); ok; page, ok = w.nextPage() {
				began := time.Now()
				w.note(page, w.fetchWithRetries(n, page), time.Since(began))
				sleep(w.Context(), w.timeUntilNextRequest(n, began))
			}
		})
	}
	clients.Wait()

	took := time.Since(w.began)
	sleep(w.Context(), w.afterwards+time.Second) // Wait for the next report.
	if w.watched {
		w.look(w.Context())
	}

	status, err := w.client.SiteStatus(w.Context())
	w.must(err)
	blockedTries := 0
	for usage, err := range w.client.Usage(w.Context(), client.UsageByPrincipal, time.Hour) {
		w.must(err)
		blockedTries += int(usage.Results.BlockedTries)
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	w.sites.mu.Lock()
	defer w.sites.mu.Unlock()
	r, s := w.result, w.sites
	r.took = took
	r.asked = w.next
	r.blockedTries = blockedTries
	for _, f := range status.Findings {
		r.findings = append(r.findings, f.Conclusion)
	}
	r.requests, r.rejected, r.vendorPages, r.vendorBytes = s.requests, s.rejected, s.vendorPages, s.vendorBytes

	s.digest.told(&r)
	if r.digest = s.digest.String(); r.digest != "" {
		w.Log("digest", r.digest)
	}
	return &r
}

func (w *world) timeUntilNextRequest(client int, last time.Time) time.Duration {
	if w.nextRequest == nil {
		return time.Millisecond
	}
	return max(w.nextRequest(client, last.Sub(w.began))-time.Since(w.began), time.Millisecond)
}

func (w *world) nextPage() (page int, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case time.Since(w.began) >= cmp.Or(w.crawlTime, time.Hour):
		return 0, false
	case w.next < w.pages:
		w.next++
		return w.next - 1, true
	case len(w.requeued) > 0 && w.result.delivered < w.requeuesUntil:
		page, w.requeued = w.requeued[0], w.requeued[1:]
		return page, true
	}
	return 0, false
}

// fetchResult is how a request has ended for its client.
type fetchResult uint8

const (
	gotPage fetchResult = iota
	gotFinalError
	gotTemporaryError
	timedOut
)

func (w *world) note(page int, got fetchResult, took time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sites.digest.add(page, got)
	w.result.slowest = max(w.result.slowest, took)
	if got == gotPage {
		w.result.deliver(page, time.Since(w.began))
	}
	if got != gotPage {
		w.trace.add("client", "has not got page %d after %.1f s", page, took.Seconds())
	}
	if got == timedOut && !w.hopeless[page] {
		w.requeued = append(w.requeued, page)
	}
}

func (r *result) deliver(page int, at time.Duration) {
	r.delivered++
	r.deliveredAt[page] = at
	r.lastPage = at
}

func (w *world) noteFailure(reason string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.result.failures[reason]++
	w.trace.add("client", "gets %s", reason)
}

func (w *world) fetchWithRetries(client, page int) fetchResult {
	if w.headFirst {
		head := w.request(client, page)
		head.Method = http.MethodHead
		w.sendRequest(w.Context(), client, page, head, message.NoClient{})
	}
	for retries := 0; ; retries++ {
		got := w.fetch(client, page)
		if got == gotPage || got == gotFinalError || retries == w.retries {
			return got
		}
	}
}

// leavingClient is a client that closes its connection at a deadline. As with HTTP/1.1, that does
// not end the context of its request.
type leavingClient struct {
	message.NoClient
	deadline time.Time
}

func (c leavingClient) Left() bool { return !time.Now().Before(c.deadline) }

func (w *world) fetch(client, page int) fetchResult {
	if w.timeout == 0 {
		return w.send(w.Context(), client, page, message.NoClient{})
	}

	peer := leavingClient{deadline: time.Now().Add(w.timeout)}
	done := make(chan fetchResult, 1)
	w.sending.Go(func() { done <- w.send(w.open, client, page, peer) })
	select {
	case got := <-done:
		if !peer.Left() {
			return got
		}
	case <-time.After(w.timeout):
	}

	w.noteFailure("timeout")
	return timedOut
}

// send blocks until the gateway has finished with the request, which can be after its client has left.
func (w *world) send(ctx context.Context, client, page int, peer message.Client) fetchResult {
	return w.sendRequest(ctx, client, page, w.request(client, page), peer)
}

func (w *world) sendRequest(ctx context.Context, client, page int, req *message.Request, peer message.Client) fetchResult {
	login := w.logins[client%len(w.logins)]
	req.Client = peer
	req.Memo = &w.connections[client]
	user, session := login.Username+",inspect"+w.parameters, w.sessionOf(client, req)
	if session != "" {
		user += ",session=" + session
	}

	route, rejected := w.gatewayFor(client).Admit(user, login.Password.Reveal(), true)
	if rejected != nil {
		w.Error(rejected.Text)
		return gotFinalError
	}
	defer route.Close()

	answer := w.ask(req, login.Username, session)
	resp, failed := route.RoundTrip(ctx, req)
	answer(resp)
	w.sites.digest.responded(client, resp, failed)
	if failed == nil {
		defer resp.Body.Close()
	}

	switch {
	case peer.Left():
		return timedOut
	case failed != nil:
		w.noteFailure(fmt.Sprint(failed.Status, " ", failed.Code))
		return errorOfStatus(failed.Status)
	case resp.Status != http.StatusOK:
		resp.Body.Stream(&message.Buffer{})
		return errorOfStatus(resp.Status)
	}

	w.noteBatch(client, resp)
	err := w.readPage(req.Path, resp)
	if errors.Is(err, errWrongBody) {
		w.Errorf("page %d: %v", page, err)
	}

	switch {
	case peer.Left():
		return timedOut
	case err != nil:
		w.noteFailure(err.Error())
		return gotTemporaryError
	}
	return gotPage
}

func (s *setup) sessionOf(client int, req *message.Request) string {
	switch {
	case s.sessionPerHost:
		return req.Authority
	case s.sessionPerPage:
		return strings.ReplaceAll(req.Path, "/", "-")
	case s.sessions:
		return fmt.Sprint("s", client)
	}
	return ""
}

func errorOfStatus(code int) fetchResult {
	if code == http.StatusTooManyRequests || code >= http.StatusInternalServerError {
		return gotTemporaryError
	}
	return gotFinalError
}

func (s *setup) request(client, page int) *message.Request {
	host, path := mainHost, fmt.Sprint("/page/", page)
	if s.url != nil {
		host, path = s.url(page)
	}
	if s.manyHosts {
		host = fmt.Sprintf("shop-%d.test", page)
	}
	if s.otherHostEvery > 0 && page%s.otherHostEvery == 0 {
		host = "other.test"
	}

	req := &message.Request{
		Method: http.MethodGet, Target: "http://" + host + path, Fields: []message.Field{{Name: "Host", Value: host, Kind: message.Host}},
		Host: host, Address: host + ":80", Authority: host, Path: path, Client: message.NoClient{},
	}
	if s.cookies || s.cookieEvery > 0 && page%s.cookieEvery == 0 {
		req.Fields = append(req.Fields, message.Field{Name: "Cookie", Value: "id=1"})
	}
	if s.posts {
		req.Method = http.MethodPost
		req.Path = queryPath
		req.Body = &message.Buffer{Content: []byte(path)}
		req.Length = int64(len(path))
	}

	if s.personalize != nil {
		s.personalize(client, req)
		req.Target = "http://" + host + req.Path
	}
	if s.https {
		req.Target = req.Path
		req.Destination = message.Destination{Host: host, Address: host + ":443", Inside: message.TLSTunnel, ServerName: host}
	}
	return req
}
