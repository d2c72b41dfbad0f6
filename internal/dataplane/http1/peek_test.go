package http1_test

import (
	"bytes"
	"io"
	"net"
	"runtime"
	"testing"
	"time"
	"weak"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// trickle is a connection that returns its data in small pieces.
type trickle struct {
	net.Conn
	data  []byte
	piece int
}

func (c *trickle) SetReadDeadline(time.Time) error { return nil }

func (c *trickle) Read(p []byte) (int, error) {
	if len(c.data) == 0 {
		return 0, io.EOF
	}
	n := copy(p, c.data[:min(len(c.data), c.piece)])
	c.data = c.data[n:]
	return n, nil
}

func FuzzPeek_SeesWhatStreamSendsAndConsumesNothing(f *testing.F) {
	for _, seed := range []string{
		"3\r\nabc\r\n2;x=y\nde\n0\r\nA: b\r\n\r\nrest", "3\r\nabcd\r\n", "g\r\n", "5\r\nab", "",
	} {
		for _, length := range []int8{message.Chunked, message.UntilClose, 4} {
			f.Add([]byte(seed), length, uint8(2))
		}
	}

	f.Fuzz(func(t *testing.T, data []byte, short int8, piece uint8) {
		length := max(int64(short), message.UntilClose)
		src := wire.New(&trickle{data: data, piece: int(piece) + 1})
		prefix := http1.Peek(src, length, 1<<20, time.Time{})
		content := bytes.Clone(prefix.Content)
		if !bytes.HasPrefix(data, src.Buffered()) {
			t.Fatal("Peek has consumed data")
		}

		var streamed message.Buffer
		if (&http1.Reader{Conn: src, Length: length}).Stream(&streamed) != nil {
			return
		}
		if !prefix.Complete || prefix.Err != nil || !bytes.Equal(content, streamed.Content) {
			t.Fatalf("Peek saw %q (complete: %t, error: %v), and Stream sent %q",
				content, prefix.Complete, prefix.Err, streamed.Content)
		}
	})
}

func FuzzSniff_NeverChangesItsMind(f *testing.F) {
	for _, seed := range []string{
		"GET / HTTP/1.1\r\n", "PRI * HTTP/2.0\r\n", "SSH-2.0-x\r\n", "\x16\x03\x01", "GET  /a HTTP/1.0\nHost",
	} {
		f.Add([]byte(seed))
	}

	f.Fuzz(func(t *testing.T, data []byte) {
		whole := http1.Sniff(data)
		for n := range len(data) {
			if early := http1.Sniff(data[:n]); early != http1.TooShort && early != whole {
				t.Fatalf("%q gives %d, and %q gives %d", data[:n], early, data, whole)
			}
		}
	})
}

func TestReader_DoesNotKeepThePeekedBeginningWhileItStreams(t *testing.T) {
	body := "1000\r\n" + string(make([]byte, 0x1000)) + "\r\n0\r\n\r\n"
	r := &http1.Reader{Conn: wire.Replay([]byte(body)), Length: message.Chunked}
	beginning := weak.Make(&r.Peek(0x1000, time.Hour).Content[0])
	if err := r.Stream(&message.Buffer{}); err != nil {
		t.Fatal(err)
	}

	runtime.GC()
	if beginning.Value() != nil {
		t.Error("the beginning is still in memory")
	}
	runtime.KeepAlive(r)
}
