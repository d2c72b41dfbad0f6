package site

import "testing"

func BenchmarkClassifyOrdinaryPage(b *testing.B) {
	const start = `<!DOCTYPE html><html lang="en"><head><meta charset="utf-8"><title>Products</title><script src="/app.js"></script></head><body>`
	html := func(size int) []byte { return append([]byte(start), page(size-len(start))...) }
	for _, c := range []struct {
		name, coding string
		body         []byte
	}{
		{"1KiB", "identity", html(1 << 10)},
		{"8KiB", "identity", html(8 << 10)},
		{"16KiB", "identity", html(16 << 10)},
		{"30KiB", "identity", html(30 << 10)},
		{"16KiB-gzip", "gzip", codings[0].encode(html(16 << 10))},
		{"100KiB-gzip", "gzip", codings[0].encode(html(100 << 10))},
	} {
		b.Run(c.name, func(b *testing.B) {
			response := head(200, "Content-Type: text/html", "Content-Encoding: "+c.coding)
			b.ReportAllocs()
			for b.Loop() {
				if got := (Site{}).Classify("/", response, func() []byte { return c.body }); got.Result != OK {
					b.Fatal(got)
				}
			}
		})
	}
}
