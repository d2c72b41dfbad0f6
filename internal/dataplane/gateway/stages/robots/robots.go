// Package robots makes requests obey the robots.txt of their host (RFC 9309), where a Site asks for
// that. The Stage fetches each file through the rest of the pipeline (fetch.go), keeps its state
// (file.go) and its rules (rules.go) in a Cache (cache.go), and refuses what they disallow. If a
// site refuses the file, a trial (trial.go) finds out why. Package exits applies the Crawl-delay.
//
// It follows these rules:
//
//   - Each replica fetches a host's robots.txt once an hour through an exit, with the fields that
//     describe the client, such as User-Agent and Accept-Language. It follows five redirects and
//     reads 512 KiB.
//   - If the file gets a 4xx other than 429, every URL is allowed. If the refusal may be a ban,
//     requests are sent one at a time until a page is served, and the file is then fetched again.
//   - After a 5xx, a 429, a block or no response, the last rules stay. If there are none, a request
//     waits up to 30 seconds for the file, and then gets 503 robots_unavailable.
//   - Crawl-delay is a total rate for that host across all replicas. It is obeyed up to a year.
//   - A URL is disallowed if matching it against the wildcards would search more than 8 MiB.
package robots

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// Options configure a Stage. All are required.
type Options struct {
	Cache *Cache
	// NamespacesOf returns the namespaces in which a client has exits.
	NamespacesOf func(*exits.Client) []string
	Clock        clock.WithDelayedExecution
}

// Stage is the pipeline stage that makes requests obey robots.txt. It is safe for concurrent use.
type Stage struct {
	o    Options
	next pipeline.Stage

	mu sync.Mutex
	// busy has a channel for each robots.txt that is being fetched, or for which a client's request
	// is being sent as a trial after the site has refused the file. The channel is closed when the
	// fetch or trial ends.
	busy map[key]chan struct{}
}

// New returns the stage.
func New(o Options, next pipeline.Stage) *Stage {
	return &Stage{o: o, next: next, busy: map[key]chan struct{}{}}
}

// RoundTrip implements pipeline.Stage.
func (s *Stage) RoundTrip(ctx context.Context, req *pipeline.Request) (*message.Response, *message.Failure) {
	index := s.o.Cache.sites.Index()
	if len(index.RobotsNamespaces(req.SiteHost)) == 0 {
		return s.next.RoundTrip(ctx, req)
	}

	purpose := req.Find("Sec-Fetch-Dest")
	req.Undelayed = req.Path == filePath || req.Inspected && purpose != nil && purpose.Value != "document"
	if req.Undelayed {
		return s.next.RoundTrip(ctx, req)
	}

	barred, barredBy := req.Barred, req.BarredBy
	for {
		found := s.barNamespaces(ctx, req, index)
		switch {
		case found.response == nil:
			return s.next.RoundTrip(ctx, req)
		case len(found.refused) > 0:
			other := s.begin(found.refused[0])
			if other == nil && s.confirmTrial(found.refused[0]) {
				return s.trial(ctx, req, found.refused)
			}
			if other != nil && !s.wait(ctx, req, other, req.From.Wait+fetchTime) {
				return nil, failure.RobotsUnavailable
			}
		case !found.failing:
			return nil, found.response
		case !s.wait(ctx, req, nil, min(req.From.Wait, longestRetry)):
			return nil, failure.RobotsUnavailable
		}

		req.Barred = barred
		req.BarredBy = barredBy
	}
}

// barring describes how the robots.txt files of a request's namespaces have restricted the exits
// that it may use. It is the result of barNamespaces.
type barring struct {
	// response is the error for the client. It is nil if the request still has exits that it may
	// use.
	response *message.Failure
	// refused has the keys of the files that are in the state refused.
	refused []key
	// failing says whether any file is in the state failing.
	failing bool
}

// barNamespaces bars req from the exits of each namespace whose robots.txt disallows the request or
// is not known. Only the Crawl-delay applies to a request that is not inspected.
func (s *Stage) barNamespaces(ctx context.Context, req *pipeline.Request, index *site.Index) (found barring) {
	available := s.o.NamespacesOf(req.From)
	for _, namespace := range index.RobotsNamespaces(req.SiteHost) {
		if slices.Contains(req.Barred, namespace) {
			continue
		}

		// This reason applies if the client has no exit in the namespace, because the file then
		// cannot be read.
		why := failure.NothingFree
		if slices.Contains(available, namespace) {
			k := keyOf(index, namespace, req.Request)
			k.reader = reader{principal: req.From.Principal, selector: req.From.Selector}
			f, failed := s.fileFor(ctx, req, k)
			switch {
			case !req.Inspected:
				continue
			case failed != nil:
				why = failed
			case f.state != known:
				why = failure.RobotsUnavailable
				found.add(k, f.state)
			case f.allows(req.Path):
				continue
			default:
				why = failure.RobotsDisallowed
			}
		}

		if found.response = req.Bar([]string{namespace}, available, why); found.response != nil {
			break
		}
	}
	return found
}

func (b *barring) add(k key, s state) {
	if s == refused {
		b.refused = append(b.refused, k)
	}
	b.failing = b.failing || s == failing
}

// wait blocks until woken is closed, or for a short time. It reports false if the time limit has
// passed since req arrived, or if its client has left.
func (s *Stage) wait(ctx context.Context, req *pipeline.Request, woken <-chan struct{}, limit time.Duration) bool {
	req.Client.Suspend()
	return timing.Wait(ctx, s.o.Clock, woken, req.Record.Arrived.Add(limit)) && !req.Client.Left()
}

// fileFor returns the robots.txt for k, and fetches it if needed. It returns a failure if something
// has kept the client from asking the site for the file. While one request fetches a file again,
// the other requests use the old rules.
func (s *Stage) fileFor(ctx context.Context, req *pipeline.Request, k key) (*file, *message.Failure) {
	for {
		old := s.o.Cache.get(k)
		if old.isFresh(s.o.Clock.Now()) {
			return old, nil
		}

		other := s.begin(k)
		switch {
		case other == nil:
			return s.refresh(ctx, req, k)
		case old != nil && (old.state == known || old.state == unreachable || !req.Inspected):
			return old, nil
		case !s.wait(ctx, req, other, req.From.Wait+fetchTime):
			return nil, failure.NothingFree
		}
	}
}

// begin returns nil if the caller may start a fetch or a trial for the file k, after which the
// caller must call end. If another request has already started one, begin returns a channel that is
// closed when that request calls end.
func (s *Stage) begin(k key) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	other := s.busy[k]
	if other == nil {
		s.busy[k] = make(chan struct{})
	}
	return other
}

func (s *Stage) end(k key) {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.busy[k])
	delete(s.busy, k)
}

// refresh fetches the file and caches the result. It must be called after begin, and calls end.
func (s *Stage) refresh(ctx context.Context, req *pipeline.Request, k key) (*file, *message.Failure) {
	defer s.end(k)
	old := s.o.Cache.get(k)
	if old.isFresh(s.o.Clock.Now()) { // Another request has just fetched the file.
		return old, nil
	}

	var through *exits.Affinity
	if old != nil {
		through = old.working
	}

	fetched, failed := s.fetch(ctx, req, k, through)
	if failed != nil {
		return nil, failed
	}

	// The cache is read again, because a client with other exits may have fetched the rules meanwhile.
	f := after(s.o.Cache.get(k), fetched, s.o.Clock.Now())
	s.o.Cache.put(k, f)
	return f, nil
}

// keyOf returns the key of the robots.txt that applies to req. It assumes that a tunnel uses TLS
// unless it leads to port 80, even if its file has turned out to be served over plain HTTP.
func keyOf(index *site.Index, namespace string, req *message.Request) key {
	k := key{
		hostKey:   hostKey{namespace, message.CanonicalHost(cmp.Or(req.ServerName, req.Host))},
		address:   req.Address,
		authority: req.Address,
	}
	if spec := index.Find(namespace, k.host).Spec; spec != nil {
		k.agent = spec.Robots
	}

	k.secure = req.Inside == message.TLSTunnel || req.IsTunnel() && !strings.HasSuffix(req.Address, ":80")
	if host := req.Find("Host"); host != nil {
		k.authority = host.Value
	}

	if k.secure {
		k.authority = strings.TrimSuffix(strings.ToLower(k.authority), ":443")
	} else {
		k.authority = strings.TrimSuffix(strings.ToLower(k.authority), ":80")
	}
	return k
}

// clone returns k with copies of its strings, so that the key does not keep the request's head in
// memory.
func (k key) clone() key {
	k.host = strings.Clone(k.host)
	k.address = strings.Clone(k.address)
	k.authority = strings.Clone(k.authority)
	k.selector = strings.Clone(k.selector)
	return k
}

// isOwn reports whether the file was requested under the host's own name. Only then does its
// Crawl-delay apply. A client could otherwise slow a host down for everybody, by asking the host's
// server for the file of another name.
func (k *key) isOwn() bool {
	return message.CanonicalHost((&url.URL{Host: k.authority}).Hostname()) == k.host
}
