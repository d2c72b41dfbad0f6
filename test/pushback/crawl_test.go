package pushback_test

import (
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/message"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func (w *world) crawl() *result {
	var clients sync.WaitGroup
	for n := range w.clients {
		clients.Go(func() {
			for page := int(w.next.Add(1) - 1); page < w.pages && time.Since(w.began) < time.Hour; page = int(w.next.Add(1) - 1) {
				began := time.Now()
				w.note(w.fetch(n, page), time.Since(began))
				sleep(w.Context(), time.Millisecond)
			}
		})
	}
	clients.Wait()
	took := time.Since(w.began)
	sleep(w.Context(), w.afterwards+time.Second) // for the next report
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
	r.blockedTries = blockedTries
	for _, f := range status.Findings {
		r.findings = append(r.findings, f.Conclusion)
	}
	r.requests, r.rejected, r.vendorPages, r.vendorBytes = s.requests, s.rejected, s.vendorPages, s.vendorBytes
	return &r
}

func (w *world) note(delivered bool, took time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.result.slowest = max(w.result.slowest, took)
	if delivered {
		w.result.delivered++
		w.result.lastPage = time.Since(w.began)
	}
}

func (w *world) noteFailure(reason string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.result.failures[reason]++
}

// fetch reports whether the client has got the page.
func (w *world) fetch(client, page int) bool {
	user := w.access.Username + ",inspect" + w.parameters
	if w.sessions {
		user += fmt.Sprint(",session=s", client)
	}
	route, rejected := w.replica[client%w.gateways].Admit(user, w.access.Password.Reveal(), true)
	if rejected != nil {
		w.Error(rejected.Text)
		return false
	}
	defer route.Close()
	resp, failed := route.RoundTrip(w.Context(), w.request(page))
	if failed != nil {
		w.noteFailure(fmt.Sprint(failed.Status, " ", failed.Code))
		return false
	}
	defer resp.Body.Close()
	if resp.Status != http.StatusOK {
		resp.Body.Stream(&message.Buffer{})
		return false
	}
	err := w.readPage(page, resp)
	if errors.Is(err, errWrongBody) {
		w.Errorf("page %d: %v", page, err)
	}
	if err != nil {
		w.noteFailure(err.Error())
	}
	return err == nil
}

func (s *setup) request(page int) *message.Request {
	host, path := "shop.test", fmt.Sprint("/page/", page)
	if s.manyHosts {
		host = fmt.Sprintf("shop-%d.test", page)
	}
	if s.otherHostEvery > 0 && page%s.otherHostEvery == 0 {
		host = "other.test"
	}
	req := &message.Request{
		Head:        message.Head{Method: http.MethodGet, Target: "http://" + host + path, Fields: []message.Field{{Name: "Host", Value: host, Kind: message.Host}}},
		Destination: message.Destination{Host: host, Address: host + ":80"}, Authority: host, Path: path, Client: message.NoClient{},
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
	return req
}
