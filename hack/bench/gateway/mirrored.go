package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

func mirroredRows() []row {
	usual := target{bound: 1.5}
	return []row{
		cpuRow("http2_2kib", target{bound: 1.8, goal: usual.bound}, sequentialGets(clients, 200, page)),
		cpuRow("http2_100kib", target{bound: 1.65, goal: usual.bound}, sequentialGets(clients, 80, 100<<10)),
		cpuRow("http2_streams", usual, concurrentGets),
		cpuRow("mirrored_connect", usual, newClientConnections),
		cpuRow("mirrored_handshake", usual, newSiteConnections),
		{"http2_idle", steps{step.idleHTTP2}, []harness.Figure{harness.AtMost("gateway_idle_http2_kib", 64, "resident memory per idle HTTP/2 connection")}},
		{"http2_download", steps{step.slowDownload}, []harness.Figure{harness.AtMost("gateway_http2_download_peak_mib", 64, "peak memory with 200 MB for a slow client")}},
		slowRow("http2_slow", step.visitMirrored),
		transferRow("distant_download", "time for 50 MiB through a proxy that is 150 ms away", step.distantDownload),
		transferRow("distant_upload", "time for 10 MiB from a client that is 150 ms away", step.distantUpload),
	}
}

// workload prepares a load for one program. The load returns how many connections or requests it
// has completed.
type workload func(context.Context, step, visitor) (load func() (int, error), err error)

// cpuRow runs the same load with mirror and HTTP/2, with inspect and HTTP/1.1, and through
// mitmproxy with HTTP/2.
func cpuRow(name string, t target, prepare workload) row {
	ratio := "gateway_" + name + "_ratio"
	measure := func(s step, ctx context.Context) error {
		var programs []*program
		loads := map[*program]func() (int, error){}
		for _, start := range []func(context.Context, string) (visitor, error){s.visitMirrored, s.visitUnmirrored, s.visitMitmproxy} {
			v, err := start(ctx, name)
			if err != nil {
				return err
			}
			if loads[v.program], err = prepare(ctx, s, v); err != nil {
				return err
			}
			programs = append(programs, v.program)
		}

		all, err := s.compare(name, programs, func(p *program) (int, error) { return loads[p]() })
		for _, micros := range all {
			s.f.Add(ratio, micros["gateway"]/micros["unmirrored"])
		}
		return err
	}

	return row{name, steps{measure}, []harness.Figure{
		harness.Unbounded("gateway_"+name+"_cpu_micros", "CPU time per connection or request, with mirror and HTTP/2"),
		harness.Unbounded("unmirrored_"+name+"_cpu_micros", "the same with inspect and HTTP/1.1"),
		harness.Unbounded("mitmproxy_"+name+"_cpu_micros", "the same for mitmproxy with HTTP/2"),
		t.figure(ratio, "the gateway's CPU time with mirror ÷ with inspect"),
	}}
}

// sequentialGets gives each client one connection with one request at a time, which is all that
// HTTP/1.1 can do.
func sequentialGets(clients, each, size int) workload {
	return func(ctx context.Context, s step, v visitor) (func() (int, error), error) {
		conns, err := s.holdVisits(ctx, v, clients)
		return func() (int, error) {
			return clients * each, harness.Each(ctx, clients, clients, func(i int) (err error) {
				for n := 0; n < each && err == nil; n++ {
					err = conns[i].get(size, "", io.Discard)
				}
				return err
			})
		}, err
	}
}

// concurrentGets sends 100 requests at a time. With HTTP/2 they are streams of one connection, and
// with HTTP/1.1 each has its own connection.
func concurrentGets(ctx context.Context, s step, v visitor) (func() (int, error), error) {
	const streams, each = 100, 20
	if v.protocol != "h2" {
		return sequentialGets(streams, each, page)(ctx, s, v)
	}

	conns, err := s.holdVisits(ctx, v, 1)
	return func() (int, error) {
		for range each {
			size, err := conns[0].http2.Get(streams, conns[0].site, fmt.Sprintf("/%d?%s", page, http2Option), io.Discard)
			if err != nil || size != streams*page {
				return 0, errors.Join(fmt.Errorf("got %d bytes, want %d", size, streams*page), err)
			}
		}
		return streams * each, nil
	}, err
}

// newClientConnections lets the gateway reuse its connections to the site.
func newClientConnections(ctx context.Context, _ step, v visitor) (func() (int, error), error) {
	const n = clients * 15
	return func() (int, error) {
		return n, harness.Each(ctx, n, clients, func(int) error { return v.getOnce(ctx, "") })
	}, nil
}

// newSiteConnections makes the site close each connection, so that every request also takes a handshake
// with the site. It has one client, because concurrent requests could share an HTTP/2 connection.
func newSiteConnections(ctx context.Context, s step, v visitor) (func() (int, error), error) {
	const n = 150
	handshakes := s.otherHellos
	if v.mirrored {
		handshakes = s.copiedHellos
	}
	option := closeOption
	if v.Name == "mitmproxy" {
		// mitmproxy never shares a connection to the site, and can respond with 502 if GOAWAY
		// arrives before the response.
		option = ""
	}

	return func() (int, error) {
		before := handshakes.Load()
		err := harness.Each(ctx, n, 1, func(int) error { return v.getOnce(ctx, option) })
		// Each exit may have had an idle connection.
		if seen := int(handshakes.Load() - before); err == nil && seen < n-len(s.upstreams) {
			err = fmt.Errorf("the site has seen the expected hello %d times for %d connections", seen, n)
		}
		return n, err
	}, nil
}

func (s step) idleHTTP2(ctx context.Context) error {
	const conns = 2000
	v, err := s.visitMirrored(ctx, "http2_idle")
	if err != nil {
		return err
	}

	before := v.ResidentKiB()
	if _, err := s.holdVisits(ctx, v, conns); err != nil {
		return err
	}
	s.f.Add("gateway_idle_http2_kib", (v.ResidentKiB()-before)/conns)
	return nil
}

// slowDownload measures the peak memory with a slow client whose HTTP/2 windows would let the site
// send everything at once.
func (s step) slowDownload(ctx context.Context) error {
	v, err := s.visitMirrored(ctx, "http2_download")
	if err != nil {
		return err
	}
	conn, err := v.open(ctx)
	if err != nil {
		return err
	}

	err = conn.get(200e6, "", &slowWriter{due: time.Now().Add(2 * time.Second)})
	s.f.Add("gateway_http2_download_peak_mib", v.PeakMiB())
	return errors.Join(err, conn.Close())
}

// slowWriter blocks until the time due, and then accepts 25 MB a second.
type slowWriter struct{ due time.Time }

func (w *slowWriter) Write(p []byte) (int, error) {
	time.Sleep(time.Until(w.due)) //nolint:forbidigo // the delay is the workload
	w.due = w.due.Add(time.Duration(len(p)) * time.Second / 25e6)
	return len(p), nil
}
