package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

var (
	slowPages   = flag.Int("slow-pages", 3000, "how many slow pages the rows inspected_slow and http2_slow ask for")
	idleBeside  = flag.Int("idle", 2000, "how many idle connections those rows open while the pages arrive")
	memoryLimit = flag.Int("memory-limit", 512, "the gateway's GOMEMLIMIT in those rows, in `MiB`; 0 sets none")
)

const (
	// slowOption makes the site send HTML without a length: slowStart bytes at once, and then
	// slowPiece bytes after each slowPause.
	slowOption           = "&slow"
	slowStart, slowPiece = 72 << 10, 4 << 10
	slowSize             = slowStart + 45*slowPiece
	slowPause            = 2 * time.Second
	// slowGap separates the starts of two pages, so that the handshakes do not time out for lack of
	// CPU time.
	slowGap = 4 * time.Millisecond
)

// slowSite sends slow pages, and counts them. While hurries is set, it sends the rest of each page
// at once.
type slowSite struct {
	sending atomic.Int64
	hurries atomic.Bool
}

func (s *slowSite) send(w http.ResponseWriter, r *http.Request, content []byte) {
	s.sending.Add(1)
	defer s.sending.Add(-1)

	w.Header().Set("Content-Type", "text/html")
	for n := slowStart; len(content) > n && !s.hurries.Load(); n = slowPiece {
		_, _ = w.Write(content[:n]) // Flush reports the error.
		content = content[n:]
		if http.NewResponseController(w).Flush() != nil || !harness.Wait(r.Context(), slowPause) {
			return
		}
	}
	_, _ = w.Write(content) // The client counts the bytes.
}

// slowRow fails unless each page arrives whole, and each connection is accepted.
func slowRow(name string, start func(step, context.Context, string) (visitor, error)) row {
	prefix := "gateway_" + name
	peak := harness.Unbounded(prefix+"_peak_mib", "peak resident memory")
	if *memoryLimit > 0 {
		peak = harness.AtMost(prefix+"_peak_mib", float64(*memoryLimit), "peak resident memory")
	}

	measure := func(s step, ctx context.Context) error {
		if *memoryLimit > 0 {
			s.env = []string{fmt.Sprintf("GOMEMLIMIT=%dMiB", *memoryLimit)}
		}
		v, err := start(s, ctx, name)
		if err != nil {
			return err
		}

		s.f.Add(prefix+"_start_mib", v.ResidentKiB()/1024)
		atOnce, err := s.fetchSlowPages(ctx, v)
		s.f.Add(prefix+"_at_once", float64(atOnce))
		s.f.Add(prefix+"_peak_mib", v.PeakMiB())
		return err
	}

	return row{name, steps{measure}, []harness.Figure{
		harness.Unbounded(prefix+"_start_mib", "resident memory before the first page"),
		peak,
		harness.Unbounded(prefix+"_at_once", "the pages that the site is sending once all connections are open"),
	}}
}

// fetchSlowPages fetches each page over its own connection. The idle connections are opened last,
// when the pages have taken all the memory that they can get.
func (s step) fetchSlowPages(ctx context.Context, v visitor) (atOnce int64, _ error) {
	s.slow.hurries.Store(false)
	var pages errgroup.Group
	conns := make([]*visit, *slowPages+*idleBeside)
	err := harness.Each(ctx, len(conns), clients, func(i int) error {
		due := time.Now().Add(clients * slowGap)
		c, err := v.open(ctx)
		if err != nil {
			return fmt.Errorf("opening connection %d: %w", i+1, err)
		}
		conns[i] = c
		if i < *slowPages {
			pages.Go(func() error { return c.get(slowSize, fmt.Sprint("page=", i, slowOption), io.Discard) })
			harness.Wait(ctx, time.Until(due))
		}
		return nil
	})

	for _, c := range conns {
		if c != nil {
			s.closeLater(c)
			_ = c.SetDeadline(time.Now().Add(2 * time.Minute)) // A broken connection fails its page.
		}
	}

	harness.Wait(ctx, 2*slowPause)
	atOnce = s.slow.sending.Load()
	s.slow.hurries.Store(true)
	return atOnce, errors.Join(err, pages.Wait())
}
