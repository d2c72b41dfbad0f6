package main

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strconv"

	"github.com/andybalholm/brotli"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

const (
	// htmlSize is the size of the HTML page before compression. It compresses to less than 32 KiB,
	// above which the gateway would not search it for the signs of a block page.
	htmlSize = 100 << 10
	// htmlPath is where the site serves that page, in the coding that Accept-Encoding names.
	htmlPath = "/html"
)

// compressedRow measures both codings with the same programs, because it also compares the codings.
func compressedRow() row {
	r := row{name: "inspected_compressed", steps: steps{step.compressedCPU}}
	for _, workload := range []string{"inspected_gzip", "inspected_br"} {
		for _, program := range []string{"gateway", "squid"} {
			r.figures = append(r.figures, harness.Unbounded(program+"_"+workload+"_cpu_micros", "CPU time per request"))
		}
	}

	r.figures = append(r.figures,
		harness.AtMost("gateway_inspected_gzip_ratio", 1.2, "the gateway's CPU time ÷ Squid's"),
		harness.AtMost("gateway_inspected_br_ratio", 1.7, "the gateway's CPU time ÷ Squid's"),
		harness.AtMost("gateway_inspected_br_to_gzip", 1.7, "the gateway's CPU time with Brotli ÷ with gzip"),
	)
	return r
}

// compressedCPU leaves out mitmproxy, which never uses less CPU time than Squid.
func (s step) compressedCPU(ctx context.Context) error {
	gateway, err := s.startProfiledGateway(ctx, "gateway", "inspected_compressed")
	squid, squidErr := s.startBumpingSquid(ctx)
	if err = errors.Join(err, squidErr); err != nil {
		return err
	}

	programs, conns := []*program{gateway, squid}, map[*program][]*harness.Conn{}
	for _, p := range programs {
		if conns[p], err = s.hold(ctx, p, clients); err != nil {
			return err
		}
	}

	for _, coding := range []string{"gzip", "br"} {
		all, err := s.compare("inspected_"+coding, programs, func(p *program) (int, error) {
			const each = 100
			return clients * each, harness.Each(ctx, clients, clients, func(i int) error {
				return p.client.fetchHTML(conns[p][i], each, coding, s.html[coding])
			})
		})
		if err != nil {
			return err
		}
		for _, micros := range all {
			s.f.Add("gateway_inspected_"+coding+"_ratio", micros["gateway"]/micros["squid"])
		}
	}

	s.f.Add("gateway_inspected_br_to_gzip",
		s.f.Median("gateway_inspected_br_cpu_micros")/s.f.Median("gateway_inspected_gzip_cpu_micros"))
	return nil
}

// fetchHTML fetches the HTML page n times, and checks that it arrives as the site has sent it.
func (c client) fetchHTML(conn *harness.Conn, n int, coding string, want []byte) error {
	request := fmt.Appendf(nil, "GET %s HTTP/1.1\r\nHost: %s\r\nAccept-Encoding: %s\r\n\r\n", htmlPath, c.site, coding)
	for range n {
		if err := conn.Call(request, http.StatusOK); err != nil {
			return err
		}
		if !bytes.Equal(conn.Body.Bytes(), want) {
			return fmt.Errorf("the page in %s has changed on its way", coding)
		}
	}
	return nil
}

// compressedPage maps the name of a content coding to the HTML page in that coding.
type compressedPage map[string][]byte

// newCompressedPage uses levels that are usual for pages that a site compresses as it sends them.
func newCompressedPage() (compressedPage, error) {
	var gzipped, brotlied bytes.Buffer
	html := ordinaryHTML()
	for _, w := range []io.WriteCloser{gzip.NewWriter(&gzipped), brotli.NewWriterLevel(&brotlied, 5)} {
		_, err := w.Write(html)
		if err = errors.Join(err, w.Close()); err != nil {
			return nil, err
		}
	}
	return compressedPage{"gzip": gzipped.Bytes(), "br": brotlied.Bytes()}, nil
}

func (p compressedPage) send(w http.ResponseWriter, r *http.Request) {
	coding := r.Header.Get("Accept-Encoding")
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Encoding", coding)
	w.Header().Set("Content-Length", strconv.Itoa(len(p[coding])))
	_, _ = w.Write(p[coding]) // The client reports a page that is incomplete.
}

// ordinaryHTML returns a list of products. The frequencies of its words are as uneven as in a
// natural language, so it compresses to about a quarter of its size.
func ordinaryHTML() []byte {
	random := rand.New(rand.NewPCG(1, 2))
	words := make([]string, 2000)
	for i := range words {
		for range 2 + random.IntN(8) {
			words[i] += string(rune('a' + random.IntN(26)))
		}
	}

	frequent := rand.NewZipf(random, 1.2, 2, uint64(len(words)-1))
	html := []byte("<!doctype html><html><head><title>Products</title></head><body><ul>\n")
	for len(html) < htmlSize {
		html = fmt.Appendf(html, `<li class="product"><a class="title" href="/products/%d">`, random.IntN(1e6))
		for range 12 {
			html = fmt.Append(html, words[frequent.Uint64()], " ")
		}
		html = append(html, "</a></li>\n"...)
	}
	return append(html, "</ul></body></html>\n"...)
}
