package main

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/test/limiter"
)

const (
	pagePath = "/page/"
	// versionField tells the client which version of a page it must get. A file has only the
	// version 0, and no such field.
	versionField = "X-Version"
)

type siteOptions struct {
	// size is the length of every body. If it is 0, pages have 30 to 500 kB and files have 2 to 5 MB.
	size int64
	// fileEvery makes one in this number of URLs a file with an ETag and ranges, unless it is 0.
	fileEvery int
	// pause is the delay after each 32 KiB of a page.
	pause time.Duration
	// plain serves HTTP without TLS, and closes ends each connection after one response.
	plain, closes bool
	// chunked makes every page chunked, instead of half of them. binary gives pages a content type
	// other than HTML.
	chunked, binary bool
	// A site has at most one of rule and limit. Without them, it serves every request.
	rule  rule
	limit *limit
	// allAsOne makes the limit count all addresses as one.
	allAsOne bool
}

// site serves pages that change with each request, and files that do not.
type site struct {
	siteOptions

	mu       sync.Mutex
	requests int
	visitors map[string]*visitor
	limiter  limiter.Limiter
}

func newSite(o siteOptions) *site {
	s := &site{siteOptions: o, visitors: map[string]*visitor{}}
	if o.limit != nil {
		s.limiter = limiter.SlidingWindow(o.limit.pages, o.limit.period)
	}
	return s
}

func (o siteOptions) page(number int) page {
	random := rand.New(rand.NewPCG(uint64(number), *seed))
	if o.fileEvery > 0 && number%o.fileEvery == o.fileEvery/2 {
		return page{number: number, size: cmp.Or(o.size, 2e6+random.Int64N(3e6)), file: true}
	}
	size := min(max(100e3*math.Exp(0.7*random.NormFloat64()), 30e3), 500e3)
	return page{number: number, size: cmp.Or(o.size, int64(size)), chunked: o.chunked || random.IntN(2) == 0}
}

func (s *site) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	if s.closes {
		w.Header().Set("Connection", "close")
	}

	status, version := s.admit(req)
	// Any other path, such as that of a control request, gets the first page.
	number, _ := strconv.Atoi(strings.TrimPrefix(req.URL.Path, pagePath))
	switch p := s.page(number); {
	case status == noResponse:
		<-req.Context().Done()
	case status != http.StatusOK:
		http.Error(w, http.StatusText(status), status)
	case p.file:
		w.Header().Set("Content-Type", "application/octet-stream")
		w.Header().Set("ETag", fmt.Sprintf(`"file-%d"`, number))
		http.ServeContent(w, req, "", time.Time{}, p.content(0))
	default:
		s.servePage(w, req, p, version)
	}
}

// admit counts a request, and returns its status and its number.
func (s *site) admit(req *http.Request) (status, number int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests++
	address := harness.ExitOf(req)
	if s.allAsOne {
		address = ""
	}

	if s.limit != nil && !s.limiter.Allows(address, time.Now()) {
		return s.limit.status, s.requests
	}

	if s.rule == nil {
		return http.StatusOK, s.requests
	}
	if s.visitors[address] == nil {
		s.visitors[address] = &visitor{address: net.ParseIP(address).To4(), number: len(s.visitors)}
	}
	return s.rule(s.visitors[address], s.requests), s.requests
}

func (s *site) servePage(w http.ResponseWriter, req *http.Request, p page, version int) {
	w.Header().Set(versionField, strconv.Itoa(version))
	w.Header().Set("Content-Type", "text/html")
	if s.binary {
		w.Header().Set("Content-Type", "application/octet-stream")
	}
	if !p.chunked {
		w.Header().Set("Content-Length", strconv.FormatInt(p.size, 10))
	}

	content := p.content(version)
	buffer := make([]byte, 32<<10)
	for {
		n, end := content.Read(buffer)
		if _, err := w.Write(buffer[:n]); err != nil || end != nil {
			return
		}
		if s.pause > 0 {
			harness.Wait(req.Context(), s.pause)
		}
	}
}

func (s *site) requestCount() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.requests
}
