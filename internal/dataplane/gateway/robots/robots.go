// Package robots makes requests obey the robots.txt of their host (RFC 9309), where a Site asks for that. The Stage fetches each file
// through the rest of the pipeline (fetch.go), keeps its rules (rules.go) in a Cache (cache.go), and refuses what they disallow. Package
// exits applies the Crawl-delay.
package robots

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strings"
	"sync"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/pipeline"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
	"github.com/egress-proxies/egress-proxies-operator/internal/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

// Options configure a Stage. All are required.
type Options struct {
	Cache *Cache
	// NamespacesOf returns those in which a client has exits.
	NamespacesOf func(*exits.Client) []string
	Clock        clock.WithDelayedExecution
}

// Stage is safe for concurrent use.
type Stage struct {
	o    Options
	next pipeline.Stage

	mu sync.Mutex
	// fetching has a channel for each file that is being fetched, which is closed afterwards.
	fetching map[fetcher]chan struct{}
}

// fetcher is equal for the requests that wait for one fetch. Those of another principal or selector do not, because they have other exits.
type fetcher struct {
	key
	principal, selector string
}

// New returns the stage.
func New(o Options, next pipeline.Stage) *Stage {
	return &Stage{o: o, next: next, fetching: map[fetcher]chan struct{}{}}
}

// RoundTrip implements pipeline.Stage.
func (s *Stage) RoundTrip(ctx context.Context, req *pipeline.Request) (*message.Response, *message.Failure) {
	index := s.o.Cache.sites.Index()
	obeying := index.RobotsNamespaces(req.SiteHost)
	if len(obeying) == 0 {
		return s.next.RoundTrip(ctx, req)
	}
	purpose := req.Find("Sec-Fetch-Dest")
	req.Undelayed = req.Path == filePath || req.Inspected && purpose != nil && purpose.Value != "document"
	if req.Undelayed {
		return s.next.RoundTrip(ctx, req)
	}
	available := s.o.NamespacesOf(req.From)
	for _, namespace := range obeying {
		if slices.Contains(req.Barred, namespace) {
			continue
		}
		why := failure.NothingFree // without an exit, the file cannot be read
		if slices.Contains(available, namespace) {
			why = s.check(ctx, req, keyOf(index, namespace, req.Request))
		}
		if why == nil {
			continue
		}
		if refused := req.Bar([]string{namespace}, available, why); refused != nil {
			return nil, refused
		}
	}
	return s.next.RoundTrip(ctx, req)
}

// check returns why the exits of one namespace must not send req, or nil. Only the Crawl-delay applies to a request that is not inspected.
func (s *Stage) check(ctx context.Context, req *pipeline.Request, k key) *message.Failure {
	f, failed := s.fileFor(ctx, req, k)
	switch {
	case !req.Inspected:
		return nil
	case failed != nil:
		return failed
	case f.unavailable:
		return failure.RobotsUnavailable
	case !f.allows(req.Path):
		return failure.RobotsDisallowed
	}
	return nil
}

// fileFor returns the file, or the failure that has kept the client from asking the site for it. While one request fetches a file again,
// the others use the old one.
func (s *Stage) fileFor(ctx context.Context, req *pipeline.Request, k key) (*file, *message.Failure) {
	who := fetcher{key: k, principal: req.From.Principal, selector: req.From.Selector}
	deadline := req.Record.Arrived.Add(req.From.Wait + fetchTime)
	for {
		known := s.o.Cache.get(k)
		if known != nil && known.expires.After(s.o.Clock.Now()) {
			return known, nil
		}
		other := s.beginFetch(who)
		switch {
		case other == nil:
			return s.refresh(ctx, req, who)
		case known != nil && !known.unavailable:
			return known, nil
		case !timing.Wait(ctx, s.o.Clock, other, deadline), req.Client.Left():
			return nil, failure.NothingFree
		}
	}
}

// beginFetch returns nil if the caller must fetch the file, and otherwise the channel of the request that does.
func (s *Stage) beginFetch(who fetcher) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	other := s.fetching[who]
	if other == nil {
		s.fetching[who] = make(chan struct{})
	}
	return other
}

func (s *Stage) endFetch(who fetcher) {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.fetching[who])
	delete(s.fetching, who)
}

// refresh fetches the file. If the site fails, the last rules that it has delivered stay.
func (s *Stage) refresh(ctx context.Context, req *pipeline.Request, who fetcher) (*file, *message.Failure) {
	defer s.endFetch(who)
	known := s.o.Cache.get(who.key)
	if known != nil && known.expires.After(s.o.Clock.Now()) { // another request has just finished
		return known, nil
	}
	f, failed := s.fetch(ctx, req, who.key)
	if failed != nil {
		return nil, failed
	}
	f.expires = s.o.Clock.Now().Add(fileLifetime)
	if f.unavailable {
		*f = *cmp.Or(known, f)
		f.expires = s.o.Clock.Now().Add(failureLifetime)
	}
	s.o.Cache.put(req.From.Principal, who.key.clone(), f)
	return f, nil
}

// keyOf takes a tunnel for one with TLS unless it leads to port 80, also if its file has turned out to be plain.
func keyOf(index *site.Index, namespace string, req *message.Request) key {
	k := key{hostKey: hostKey{namespace, message.CanonicalHost(cmp.Or(req.ServerName, req.Host))}, address: req.Address, authority: req.Address}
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

// clone lets go of the request's head.
func (k key) clone() key {
	k.host = strings.Clone(k.host)
	k.address = strings.Clone(k.address)
	k.authority = strings.Clone(k.authority)
	return k
}

// isOwn reports whether the file is that of the host itself. A client could otherwise slow a host down for everybody, by asking its server
// for another name.
func (k *key) isOwn() bool {
	return message.CanonicalHost((&url.URL{Host: k.authority}).Hostname()) == k.host
}
